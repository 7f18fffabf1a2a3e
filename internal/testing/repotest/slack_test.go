package repotest

import (
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/tae/tae/internal/testing/must"
)

// The timer slack belongs to the whole process, so no package that an application links may set it.
func TestOnlyServersRelaxTimers(t *testing.T) {
	var got []string
	err := filepath.WalkDir(".", func(path string, d fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
			return err
		}
		if strings.Contains(read(t, path), ".RelaxTimers(") {
			got = append(got, filepath.ToSlash(filepath.Dir(path)))
		}
		return nil
	})
	must.Succeed(t, err)
	if want := []string{"cmd/tae-client/internal/agentcmd", "internal/node/daemon"}; !slices.Equal(got, want) {
		t.Errorf("got calls in %q, want them only in %q", got, want)
	}
}
