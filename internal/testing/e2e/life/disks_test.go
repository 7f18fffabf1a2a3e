//go:build system

package life

import (
	"fmt"
	"path/filepath"
	"strings"

	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/internal/disk"
	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/internal/node/store"
	"github.com/tae/tae/internal/testing/e2e"
	"github.com/tae/tae/protocol/keygen"
)

// This file looks for keys in the nodes' files, whatever the nodes say.

// noteID remembers the ID of a new keyset, by which its files are named. It then shows that the
// searches below find keys that exist.
func (l *life) noteID(word string) {
	node := l.founders()[0]
	l.require(commandsWork, l.everyEpoch([]string{node}, func(_ string, k admin.KeysetInfo) error {
		if k.Name == nameOf(word) {
			l.ids[word] = k.ID
		}
		return nil
	}))
	if word != "t1" { // once is enough
		return
	}
	l.await(commandsWork, func() error {
		if stored, saved := l.storedKeys(node, word), l.backedUpKeys(node, word); len(stored) == 0 || len(saved) == 0 {
			return fmt.Errorf("%s has the keys of %s in %q, and their backup in %q", node, word, stored, saved)
		}
		return nil
	})
}

// checkDisks is for erased keysets, on the nodes that no longer wait. A node deletes their backups only afterwards.
func (l *life) checkDisks(words []string) {
	none := func(files []string) error {
		if len(files) > 0 {
			return fmt.Errorf("keys remain in %q", files)
		}
		return nil
	}
	for _, word := range words {
		for _, node := range without(l.nodes, l.keysets[word].lagging...) {
			l.require(erasedIsGone, none(l.storedKeys(node, word)))
			l.await(erasedIsGone, func() error { return none(l.backedUpKeys(node, word)) })
		}
	}
}

func (l *life) glob(machine, pattern string) []string {
	files, err := filepath.Glob(filepath.Join(l.Home(machine), pattern))
	e2e.OrFatal(l.T, err)
	return files
}

// backedUpKeys returns the epoch files of a keyset in a node's backup directory.
func (l *life) backedUpKeys(node, word string) []string {
	return l.glob(node, "backups/"+l.ids[word]+"-[0-9]*")
}

func (l *life) openSealer(node string) (sealer *store.Sealer, closeDirectory func()) {
	root, err := disk.OS(l.directory(node))
	e2e.OrFatal(l.T, err)
	passphrase, err := config.Passphrase{File: filepath.Join(l.Home(node), "passphrase")}.Read()
	e2e.OrFatal(l.T, err)
	sealer, err = store.OpenSealer(root, passphrase)
	e2e.OrFatal(l.T, err)
	return sealer, func() { root.Close() }
}

// storedKeys returns the files of a keyset in a node's directory that have keys.
func (l *life) storedKeys(node, word string) (files []string) {
	dir := filepath.Join(l.Home(node), "node")
	sealer, closeDirectory := l.openSealer(node)
	defer closeDirectory()
	identity, err := store.LoadIdentity(sealer)
	e2e.OrFatal(l.T, err)
	for _, file := range l.glob(node, "node/keysets/"+l.ids[word]+"-*.keys") {
		state, err := sealer.Read(strings.TrimPrefix(file, dir+"/"))
		e2e.OrFatal(l.T, err)
		attempt, err := keygen.Restore(state, 0, identity)
		e2e.OrFatal(l.T, err)
		if len(attempt.Keys()) > 0 {
			files = append(files, file)
		}
	}
	return files
}
