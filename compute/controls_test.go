//go:build system

package compute

import (
	"cmp"
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tae/tae/internal/testing/inputs"
	"github.com/tae/tae/internal/testing/testtier"
)

// TestGameControls compiles the product without the rules. Every attack must then win.
func TestGameControls(t *testing.T) {
	testtier.Costly(t)
	if testing.Short() {
		t.Skip("compiles the module again")
	}
	inputs.Declare(t)
	write := func(content string) string {
		file := must(os.CreateTemp(t.TempDir(), ""))
		defer file.Close()
		must(file.WriteString(content))
		return file.Name()
	}
	replace := map[string]string{}
	for _, g := range games {
		file := must(filepath.Abs(g.file))
		source := string(must(os.ReadFile(cmp.Or(replace[file], file))))
		if n := strings.Count(source, g.rule); n != 1 {
			t.Fatalf("%s has %q %d times", g.file, g.rule, n)
		}
		replace[file] = write(strings.Replace(source, g.rule, g.weakened, 1))
	}
	overlay := write(string(must(json.Marshal(struct{ Replace map[string]string }{replace}))))
	out, _ := exec.CommandContext(t.Context(), "go", "test", "-vet=off", "-overlay", overlay, "-run", "^TestGames$", ".").CombinedOutput()
	for _, g := range games {
		if !strings.Contains(string(out), "the adversary wins: "+g.name) {
			t.Fatalf("%s fails even without its rule:\n%s", g.name, out)
		}
	}
}
