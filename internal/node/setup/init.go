package setup

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/internal/disk"
	"github.com/tae/tae/internal/node/daemon"
	"github.com/tae/tae/internal/node/store"
)

// Init makes a new node directory with the node's encrypted identity, and with examples
// of node.yaml and policy.yaml if these do not exist. It returns the node's public key.
func Init(dir, name string, passphrase config.Passphrase, cost store.SealCost) (config.PublicKey, error) {
	return InitWith(dir, name, passphrase, cost, config.Node{})
}

// InitWith is Init with the optional settings of a new node.yaml.
func InitWith(dir, name string, passphrase config.Passphrase, cost store.SealCost, settings config.Node) (config.PublicKey, error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return config.PublicKey{}, err
	}
	root, err := disk.OS(dir)
	if err != nil {
		return config.PublicKey{}, err
	}
	defer root.Close()
	if _, err := root.ReadFile(store.KeyFile); err == nil {
		return config.PublicKey{}, fmt.Errorf("%s is already a node directory; nothing was changed", dir)
	}
	inside := passphrase
	if inside.File != "" && !filepath.IsAbs(inside.File) {
		inside.File = filepath.Join(dir, inside.File)
		// Paths in node.yaml are relative to it, and those of a command to where it is given.
		if here, err := filepath.Abs(passphrase.File); err == nil && !exists(inside.File) && exists(here) {
			inside.File, passphrase.File = here, here
		}
	}
	pass, err := inside.Read()
	if errors.Is(err, fs.ErrNotExist) && inside.File != passphrase.File {
		err = fmt.Errorf("%w; the path is relative to %s, as in node.yaml: put the file there, or give an absolute path", err, dir)
	}
	if err != nil {
		return config.PublicKey{}, err
	}
	defer pass.Wipe()
	if err := MakePrivate(dir); err != nil {
		return config.PublicKey{}, err
	}
	sealer, err := store.OpenOrNew(root, pass, cost)
	if err != nil {
		return config.PublicKey{}, err
	}
	if file := filepath.Join(dir, daemon.ConfigFile); !exists(file) {
		if err := newSettings(name, passphrase, settings).Save(file); err != nil {
			return config.PublicKey{}, err
		}
	}
	if file := filepath.Join(dir, "policy.yaml"); !exists(file) {
		p := &config.Policy{Version: 1, Clients: map[string]map[string]config.PolicyRights{}}
		if err := p.Save(file); err != nil {
			return config.PublicKey{}, err
		}
	}
	// The key comes last, since a repeat takes a directory that has it for complete.
	pub, err := store.CreateIdentity(sealer)
	if err != nil {
		return config.PublicKey{}, err
	}
	return config.PublicKey(pub), nil
}

func newSettings(name string, passphrase config.Passphrase, settings config.Node) *config.Node {
	settings.Version = 1
	settings.Name = name
	settings.Cluster = "cluster.yaml"
	settings.Policy = "policy.yaml"
	settings.Passphrase = passphrase
	return &settings
}

// CheckInit fails if InitWith would write a node.yaml that the node refuses.
func CheckInit(dir, name string, passphrase config.Passphrase, settings config.Node) error {
	file := filepath.Join(dir, daemon.ConfigFile)
	if exists(file) {
		return nil
	}
	return newSettings(name, passphrase, settings).CheckSave(file)
}

func exists(file string) bool {
	_, err := os.Lstat(file)
	return err == nil
}

// MakePrivate removes the access of group and others to a node directory. A directory
// that another user owns, such as a mounted volume, or that is shared like /tmp, stays as
// it is; doctor reports it.
func MakePrivate(dir string) error {
	info, err := os.Stat(dir)
	if err != nil || info.Mode()&0o077 == 0 || info.Mode()&fs.ModeSticky != 0 {
		return err
	}
	if err := os.Chmod(dir, info.Mode()&^0o077); !errors.Is(err, fs.ErrPermission) {
		return err
	}
	return nil
}
