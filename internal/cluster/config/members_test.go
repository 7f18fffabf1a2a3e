package config

import (
	"bytes"
	"crypto/ed25519"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"
)

func numberedKey(i byte) PublicKey {
	return PublicKey(ed25519.NewKeyFromSeed(bytes.Repeat([]byte{i}, ed25519.SeedSize)).Public().(ed25519.PublicKey))
}

func TestRemoveMemberKeepsComments(t *testing.T) {
	member := func(index int, i byte) string {
		return fmt.Sprintf("  # site %d\n  - index: %d\n    name: n%[1]d # rack %[1]d\n    key: %[3]v\n    addrs: ['n%[1]d.example:7700']\n", i, index, numberedKey(i))
	}
	const head, foot = "version: 1\ncluster: prod\nmembers:\n", "clients: {}\n"
	file := filepath.Join(t.TempDir(), "cluster.yaml")
	written := os.WriteFile(file, []byte(head+member(1, 1)+member(2, 2)+member(3, 3)+foot), 0o600)
	c, err := LoadCluster(file)
	if err := errors.Join(written, err); err != nil {
		t.Fatal(err)
	}
	c.RemoveMember("n2")
	edit, err := c.Edit(file)
	if err != nil {
		t.Fatal(err)
	}
	if want := head + member(1, 1) + member(2, 3) + foot; string(edit.after) != want {
		t.Errorf("got\n%s\nwant\n%s", edit.after, want)
	}
}
