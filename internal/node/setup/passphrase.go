package setup

import (
	"cmp"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/tae/tae/internal/base/atomicfile"
	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/internal/disk"
	"github.com/tae/tae/internal/node/daemon"
	"github.com/tae/tae/internal/node/store"
	"github.com/tae/tae/internal/secret"
)

// A PassphraseOrder describes a change of a node's passphrase.
type PassphraseOrder struct {
	Dir        string
	File       string // holds the current passphrase; default: the configured source
	ToFile     string // holds the new one; default: it is generated
	KeepSource bool   // the operator installs the new one; requires ToFile
}

// A PassphraseChange is the result of ChangePassphrase.
type PassphraseChange struct {
	Files    int
	File     string   // holds the new passphrase
	Previous string   // holds the old one, if its file was replaced
	Copies   []string // unused sealed files, which the old passphrase still opens
}

// ChangePassphrase re-encrypts the directory of a stopped node and replaces its passphrase file.
func ChangePassphrase(o PassphraseOrder) (*PassphraseChange, error) {
	source, err := o.source()
	if err != nil {
		return nil, err
	}
	root, err := disk.OS(o.Dir)
	if err != nil {
		return nil, err
	}
	defer root.Close()
	release, err := root.Lock(daemon.LockFile)
	if err != nil {
		return nil, fmt.Errorf("%s: %w; stop the node first", o.Dir, err)
	}
	defer release()
	current, err := source.Read()
	if err != nil {
		return nil, err
	}
	defer current.Wipe()
	next := secret.New([]byte(rand.Text() + rand.Text()))
	if o.ToFile != "" {
		if next, err = (config.Passphrase{File: o.ToFile}).Read(); err != nil {
			return nil, err
		}
	}
	defer next.Wipe()
	sealer, err := store.OpenSealer(root, current)
	if errors.Is(err, store.ErrPassphrase) {
		if _, other := store.OpenSealer(root, next); other == nil {
			return nil, fmt.Errorf("%w: the directory already uses the passphrase in %s; install it as the node's passphrase", err, o.ToFile)
		}
	}
	if err != nil {
		return nil, err
	}
	if current.Equal(next) && !sealer.Changing() {
		return nil, fmt.Errorf("%w: %s holds the current passphrase; nothing was changed", config.ErrConfig, o.ToFile)
	}
	names, _, err := store.SealedFiles(os.DirFS(o.Dir))
	if err != nil {
		return nil, fmt.Errorf("cannot search %s for encrypted files: %w", o.Dir, err)
	}
	change := &PassphraseChange{Files: len(names), File: o.ToFile}
	install := func() error { return nil }
	if !o.KeepSource && !current.Equal(next) {
		change.File, change.Previous = source.File, source.File+".until-"+time.Now().UTC().Format("20060102T150405.000Z")
		// Copies of the directory, and other nodes that share the file, still need it.
		if err := writePassphrase(change.Previous, current, true); err != nil {
			return nil, fmt.Errorf("%w; nothing was changed: %s", err, keepSourceHint)
		}
		install = func() error { return writePassphrase(source.File, next, false) }
	}
	if err := store.ChangePassphrase(root, names, current, next, store.DefaultSealCost, install); err != nil {
		return nil, err
	}
	_, change.Copies, err = store.SealedFiles(os.DirFS(o.Dir))
	return change, err
}

const keepSourceHint = "name the file that it comes from with --passphrase-file, or pass --to-file and --keep-source and install the new passphrase yourself"

// source returns where the current passphrase comes from.
func (o PassphraseOrder) source() (config.Passphrase, error) {
	cfg, err := config.LoadNode(filepath.Join(o.Dir, daemon.ConfigFile), os.Environ())
	if err != nil {
		return config.Passphrase{}, err
	}
	source := cmp.Or(config.Passphrase{File: o.File}, cfg.Passphrase)
	if o.KeepSource && o.ToFile == "" {
		return source, fmt.Errorf("%w: --keep-source requires --to-file", config.ErrConfig)
	}
	if info, err := os.Stat(source.File); !o.KeepSource && (source.File == "" || err == nil && !info.Mode().IsRegular()) {
		return source, fmt.Errorf("%w: the passphrase is not in a regular file; %s", config.ErrConfig, keepSourceHint)
	}
	return source, nil
}

func writePassphrase(file string, passphrase secret.Bytes, exclusive bool) error {
	line := slices.Concat(passphrase.Expose(), []byte{'\n'})
	defer clear(line)
	return atomicfile.WriteBytes(file, line, atomicfile.Options{Exclusive: exclusive, Secret: true})
}
