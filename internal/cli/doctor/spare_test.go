package doctor

import (
	"os"
	"path/filepath"
	"testing"
)

func TestSpareDrawsOnlyAWarning(t *testing.T) {
	for sign, spare := range map[string]bool{"unrelated": true, "keysets": false, "setup.txt": false, "cluster.yaml": false} {
		dir := t.TempDir()
		for file, text := range map[string]string{"node.yaml": "version: 1\nname: n5\npassphrase: {file: p}\ncluster: cluster.yaml\npolicy: policy.yaml\n", "node.key": "", sign: ""} {
			if err := os.WriteFile(filepath.Join(dir, file), []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		r := Node(t.Context(), dir, "test")
		if warns := r.Err() == nil && len(r.Findings) == 1 && r.Findings[0].Level == Warn; warns != spare {
			t.Errorf("with %s: got %+v, want a spare: %v", sign, r.Findings, spare)
		}
	}
}
