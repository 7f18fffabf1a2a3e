package nodelist

import (
	"path/filepath"
	"testing"
)

// A stored list may have a node that was evicted since, so it applies only beside the cluster file
// under which it was adopted. TestStoredList has the control.
func TestNewClusterFileSupersedesStoredList(t *testing.T) {
	v, file := vectors(t), filepath.Join(t.TempDir(), "client.yaml")
	before, after := v[0].List, v[1].List
	if err := Save(file, before, before); err != nil {
		t.Fatal(err)
	}
	if got := must(Load(file, after)); got.Digest() != after.Digest() {
		t.Errorf("got the nodes %v, want %v", got, after)
	}
}
