package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"iter"
	"os"
	"path/filepath"
	"time"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/cli/devcluster"
	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/internal/node/backupdir"
	"github.com/tae/tae/internal/secret"
)

// moved are the objects that the demo moves to a new epoch: a message and a file of one
// keyset, and copies of both in their old state.
type moved struct {
	d       *demo
	keyset  string
	suite   string
	message string
	objects string // the directory that is rotated
	old     string // the directory of the copies

	headers, tokens bytes.Buffer // all that passes between storage and owner
}

// rotation returns the steps that move the objects of one keyset and destroy its old
// epoch.
func (d *demo) rotation(ctx context.Context, keyset, suite, kind string) []demoStep {
	m := &moved{d: d, keyset: keyset, suite: suite, message: "message to move", objects: filepath.Join(d.dir, keyset+"-objects"), old: filepath.Join(d.dir, keyset+"-old")}
	return []demoStep{
		{suite + ": encrypt a message and a " + kind + " file, and keep copies of both", func() error { return m.prepare(ctx) }},
		{suite + ": create epoch 2 with new keys; epoch 1 is retired", func() error { return m.rotate(ctx) }},
		{suite + ": the storage party, which has no key, lists the headers of both", func() error { return m.listHeaders(ctx) }},
		{suite + ": the owner, who sees only that list, gets update tokens from the nodes", func() error { return m.issue(ctx) }},
		{suite + ": the storage party applies them without seeing plaintext or keys", func() error { return m.apply(ctx) }},
		{suite + ": the owner checks a new header list: nothing is left behind", func() error { return m.check(ctx) }},
		{suite + ": destroy epoch 1 on all nodes", func() error { return m.destroy(ctx) }},
		{suite + ": fail to decrypt the copies from epoch 1", func() error { return m.opens(ctx, m.old, client.ErrEpoch) }},
		{suite + ": recall epoch 1 from two backups, decrypt the copies, and end the recall", func() error { return m.recall(ctx) }},
		{suite + ": decrypt the rotated objects and compare", func() error { return m.opens(ctx, m.objects, nil) }},
	}
}

const (
	demoThreshold = 2

	movedMessage = "message.tae"
	movedFile    = "file.tae"
)

func (m *moved) prepare(ctx context.Context) error {
	for _, dir := range []string{m.objects, m.old} {
		if err := os.Mkdir(dir, 0o700); err != nil {
			return err
		}
	}
	keys := m.d.app.Keyset(m.keyset)
	sealed, err := keys.Encrypt(ctx, []byte(m.message), nil)
	if err != nil {
		return err
	}
	if err := os.WriteFile(filepath.Join(m.objects, movedMessage), sealed, 0o600); err != nil {
		return err
	}
	if err := m.d.encryptFile(ctx, keys, filepath.Join(m.objects, movedFile)); err != nil {
		return err
	}
	return os.CopyFS(m.old, os.DirFS(m.objects))
}

func (m *moved) rotate(ctx context.Context) error {
	k, err := admin.RotateKeyset(ctx, m.d.cluster.NodeDirs()[0], m.keyset)
	if err != nil {
		return err
	}
	return waitAllServing(ctx, m.d.cluster, k)
}

func (m *moved) listHeaders(ctx context.Context) error {
	return expectBoth(client.RotateListed, client.ListHeaders(ctx, &m.headers, client.NewDirectory(m.objects), client.RotateOptions{}))
}

func (m *moved) issue(ctx context.Context) error {
	owner := m.d.app.Keyset(m.keyset)
	return expectBoth(client.RotateToken, owner.IssueTokens(ctx, &m.tokens, bytes.NewReader(m.headers.Bytes()), 0, client.RotateOptions{}))
}

func (m *moved) apply(ctx context.Context) error {
	results := client.ApplyTokens(ctx, client.NewDirectory(m.objects), bytes.NewReader(m.tokens.Bytes()), client.RotateOptions{})
	return expectBoth(client.RotateMoved, results)
}

func (m *moved) check(ctx context.Context) error {
	fmt.Fprintf(m.d.out, "%14s%s: only %d bytes of headers and %d bytes of tokens passed between them, for %d MiB of data\n",
		"", m.suite, m.headers.Len(), m.tokens.Len(), demoFile>>20)
	m.headers.Reset()
	if err := m.listHeaders(ctx); err != nil {
		return err
	}
	owner := m.d.app.Keyset(m.keyset)
	return expectBoth(client.RotateCurrent, owner.IssueTokens(ctx, nil, &m.headers, 0, client.RotateOptions{DryRun: true}))
}

// expectBoth fails unless the message and the file both reach a state.
func expectBoth(state client.RotateState, results iter.Seq2[client.Rotated, error]) error {
	count := 0
	for r, err := range results {
		if err = errors.Join(err, r.Err); err != nil {
			return err
		}
		if r.State != state || r.Unchecked {
			return fmt.Errorf("%s: %s, unchecked %v", r.Name, r.State, r.Unchecked)
		}
		count++
	}
	if count != 2 {
		return fmt.Errorf("%d objects are in state %q, expected 2", count, state)
	}
	return nil
}

func (m *moved) destroy(ctx context.Context) error {
	for _, dir := range m.d.cluster.NodeDirs() {
		if _, err := admin.DestroyEpoch(ctx, dir, m.keyset, 1); err != nil {
			return err
		}
	}
	return nil
}

func (m *moved) recall(ctx context.Context) error {
	cluster := m.d.cluster
	keys, err := backupdir.LoadKeys(cluster.BackupKey())
	if err != nil {
		return err
	}
	dirs := cluster.NodeDirs()[:demoThreshold]
	for i, dir := range dirs {
		backup, err := backupdir.Open(os.DirFS(cluster.BackupDir(i+1)), keys, nil)
		if err != nil {
			return err
		}
		defer backup.Close()
		id, err := backup.Find(m.keyset, 1)
		if err != nil {
			return err
		}
		err = backup.Epoch(id, func(_ *backupdir.Epoch, file secret.Bytes) error {
			_, err := admin.RecallEpoch(ctx, dir, admin.RecallOrder{File: file, Clients: []string{devcluster.ClientName}, For: time.Hour})
			return err
		})
		if err != nil {
			return err
		}
	}
	err = m.opens(ctx, m.old, nil)
	for _, dir := range dirs {
		err = errors.Join(err, admin.CancelRecall(ctx, dir, m.keyset, 1))
	}
	return err
}

// opens decrypts the message and the file in a directory. If want is not nil, both must
// fail with that error.
func (m *moved) opens(ctx context.Context, dir string, want error) error {
	keys := m.d.app.Keyset(m.keyset)
	sealed, err := os.ReadFile(filepath.Join(dir, movedMessage))
	if err != nil {
		return err
	}
	message, err := keys.Decrypt(ctx, sealed, nil)
	file := m.d.decryptFile(ctx, keys, filepath.Join(dir, movedFile))
	if want != nil {
		return errors.Join(expect(err, want), expect(file, want))
	}
	if err = errors.Join(err, file); err == nil && !bytes.Equal(message, []byte(m.message)) {
		err = errors.New("the message differs")
	}
	return err
}
