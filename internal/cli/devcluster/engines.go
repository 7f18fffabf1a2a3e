package devcluster

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/tae/tae/internal/cli"
	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/protocol"
)

// engines owns the keyMap of --like-vault, and has the operators create and delete its keysets. A keyset is
// created before the map has it, and deleted before the map loses it. So a crash leaves at most a keyset
// that was never used, or a key that the next start removes. Safe for concurrent use; changes take turns.
type engines struct {
	operators *operators
	notes     *notes
	file      string
	current   atomic.Pointer[keyMap]

	turn sync.Mutex
	// enabled has the paths that a request has enabled since the start. Only these are in use for the
	// next such request, since a suite expects a new server to have none.
	enabled map[string]bool
	deleted map[keyPath]bool // since the start
}

// A keyPath is a key as its callers know it.
type keyPath struct{ mount, name string }

func (k keyPath) String() string { return k.mount + "/keys/" + k.name }

// openEngines reads the map of a running cluster, or begins one. mount is the value of --mount.
func openEngines(ctx context.Context, o *operators, n *notes, mount string) (*engines, error) {
	if err := checkMountPath(mount); err != nil {
		return nil, fmt.Errorf("%w: --mount: %w", ErrUsage, err)
	}
	e := &engines{operators: o, notes: n, file: filepath.Join(o.cluster.dir(1), keyMapFile), enabled: map[string]bool{}, deleted: map[keyPath]bool{}}

	keys, err := loadKeyMap(e.file)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		keys = keyMap{}.withMount(mount)
	case err != nil:
		return nil, err
	case mount != DefaultMount:
		keys = keys.withMount(mount)
	}
	e.current.Store(&keys)
	return e, e.compareWithNodes(ctx)
}

// compareWithNodes finishes the deletions that were interrupted, and warns of the keysets that were made
// without the flag. One that an interrupted creation has left was never used, and needs no warning.
func (e *engines) compareWithNodes(ctx context.Context) error {
	deleted, foreign := map[string]bool{}, map[string]bool{}
	for _, dir := range e.operators.cluster.NodeDirs() {
		status, err := admin.Status(ctx, dir)
		if err != nil {
			return err
		}
		for _, k := range status.Keysets {
			if isDeleted(k) {
				deleted[k.Name] = true
			} else if hasKeys(k) && k.Name != config.DefaultKeyset && !mappedKeyset().MatchString(k.Name) {
				foreign[k.Name] = true
			}
		}
	}

	for mount, keysets := range e.keys() {
		for name, keyset := range keysets {
			if !deleted[keyset] {
				continue
			}
			if err := e.remove(keyPath{mount, name}); err != nil {
				return err
			}
		}
	}

	if names := slices.Sorted(maps.Keys(foreign)); len(names) > 0 {
		cli.Warnf(e.operators.cluster.o.Log, "--like-vault serves only the keys that it has created, and so not the keyset %s (%d such in all); "+
			"leave out the flag to use those", names[0], len(names))
	}
	return nil
}

func (e *engines) keys() keyMap { return *e.current.Load() }

// keysetOf returns absentKeyset for a key that does not exist.
func (e *engines) keysetOf(key keyPath) string {
	if keyset, exists := e.keys()[key.mount][key.name]; exists {
		return keyset
	}
	return absentKeyset
}

// store puts a map in force once it is on disk. Callers hold turn.
func (e *engines) store(next keyMap) error {
	if err := next.save(e.file); err != nil {
		return err
	}
	e.current.Store(&next)
	return nil
}

func (e *engines) enable(mount string) error {
	if err := checkMountPath(mount); err != nil {
		return err
	}
	e.turn.Lock()
	defer e.turn.Unlock()
	for other := range e.enabled {
		if strings.HasPrefix(mount+"/", other+"/") || strings.HasPrefix(other+"/", mount+"/") {
			return refusal("path is already in use at " + other + "/")
		}
	}

	if err := e.store(e.keys().withMount(mount)); err != nil {
		return err
	}
	e.enabled[mount] = true
	e.notes.add(mount, noteEnabled)
	return nil
}

// disable deletes an engine with its keys. As in Vault, a path without an engine is no error.
func (e *engines) disable(mount string) error {
	e.turn.Lock()
	defer e.turn.Unlock()
	if e.keys()[mount] == nil {
		return nil
	}

	for _, name := range e.keys().names(mount) {
		if err := e.remove(keyPath{mount, name}); err != nil {
			return err
		}
	}
	if err := e.store(e.keys().withoutMount(mount)); err != nil {
		return err
	}
	delete(e.enabled, mount)
	e.notes.add(mount, noteDisabled)
	return nil
}

// create gives a key a new keyset, unless it has one. It then logs the notes too.
func (e *engines) create(key keyPath, notes ...note) error {
	e.turn.Lock()
	defer e.turn.Unlock()
	if e.keys()[key.mount] == nil {
		return refusal("the engine at " + key.mount + "/ has just been disabled")
	}
	if e.keysetOf(key) != absentKeyset {
		return nil
	}

	keyset := newKeysetName()
	if err := e.operators.create(keyset); err != nil {
		return err
	}
	if err := e.store(e.keys().withKey(key.mount, key.name, keyset)); err != nil {
		return err
	}

	if e.deleted[key] {
		notes = append(notes, noteNameReused)
	}
	if protocol.CheckName(key.name) != nil {
		notes = append(notes, noteName)
	}
	e.notes.add(key.String(), notes...)
	return nil
}

func (e *engines) delete(key keyPath) error {
	e.turn.Lock()
	defer e.turn.Unlock()
	if e.keysetOf(key) == absentKeyset {
		return errNoKey(key.name)
	}

	if err := e.remove(key); err != nil {
		return err
	}
	e.notes.add(key.String(), noteDeleted)
	return nil
}

// remove deletes a key of the map. Callers hold turn, or are openEngines.
func (e *engines) remove(key keyPath) error {
	keyset := e.keysetOf(key)
	if err := e.operators.delete(keyset); err != nil && !errors.Is(err, errNoKey(keyset)) {
		return err
	}
	e.deleted[key] = true
	return e.store(e.keys().withoutKey(key.mount, key.name))
}
