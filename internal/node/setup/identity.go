package setup

import (
	"crypto/ed25519"
	"crypto/rand"
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/tae/tae/internal/base/atomicfile"
	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/internal/cluster/p2p"
	"github.com/tae/tae/internal/disk"
	"github.com/tae/tae/internal/node/daemon"
	"github.com/tae/tae/internal/node/store"
)

// NewDescriptor returns a node's descriptor without its name and key.
func NewDescriptor(cluster string, addrs []string) (*config.Descriptor, error) {
	if cluster == "" || len(addrs) == 0 {
		return nil, usageError("a descriptor needs both --cluster NAME and --addr HOST:PORT")
	}
	if err := config.CheckName(cluster); err != nil {
		return nil, usageError("--cluster: %v", err)
	}
	addrs = config.Multiaddrs(addrs)
	if err := p2p.CheckAddrs(addrs, true); err != nil {
		return nil, usageError("--addr: expected HOST:PORT or a multiaddr: %v", err)
	}
	alone := config.Cluster{Members: []config.Member{{Name: "of this descriptor", Addrs: addrs}}}
	if warnings := alone.Warnings(); len(warnings) > 0 {
		return nil, usageError("--addr: %s", warnings[0])
	}
	return &config.Descriptor{Version: 1, Cluster: cluster, Addrs: addrs}, nil
}

// Identity returns the name and public key of the node in dir. It needs the passphrase.
func Identity(dir string) (name string, key config.PublicKey, err error) {
	cfg, err := loadNode(dir)
	if err != nil {
		return "", key, err
	}
	key, err = publicKey(dir, cfg)
	return cfg.Name, key, err
}

func loadNode(dir string) (*config.Node, error) {
	return config.LoadNode(filepath.Join(dir, daemon.ConfigFile), os.Environ())
}

func publicKey(dir string, cfg *config.Node) (none config.PublicKey, err error) {
	root, err := disk.OS(dir)
	if err != nil {
		return none, err
	}
	defer root.Close()
	pass, err := cfg.Passphrase.Read()
	if err != nil {
		return none, err
	}
	defer pass.Wipe()
	sealer, err := store.OpenSealer(root, pass)
	if err != nil {
		return none, err
	}
	key, err := store.LoadIdentity(sealer)
	if err != nil {
		return none, err
	}
	defer clear(key)
	return config.PublicKey(key.Public().(ed25519.PublicKey)), nil
}

// NewPassphrase writes a random passphrase of at least 256 bits to a new file, for a node
// that is yet to be created in dir.
func NewPassphrase(dir, file string) (config.Passphrase, error) {
	if _, err := os.Lstat(filepath.Join(dir, store.KeyFile)); err == nil {
		return config.Passphrase{}, usageError("%s is already a node directory; nothing was changed", dir)
	}
	file, err := filepath.Abs(file)
	if err == nil {
		err = os.MkdirAll(filepath.Dir(file), 0o700)
	}
	if err == nil {
		err = atomicfile.WriteBytes(file, []byte(rand.Text()+rand.Text()+"\n"), atomicfile.Options{Exclusive: true, Secret: true})
	}
	if errors.Is(err, fs.ErrExist) {
		err = usageError("%s already exists; use it with --passphrase-file", file)
	}
	return config.Passphrase{File: file}, err
}
