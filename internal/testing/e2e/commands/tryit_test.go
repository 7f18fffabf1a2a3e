package commands

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"github.com/tae/tae/internal/testing/e2e"
)

// The commands under "Try it" in the README work when they are pasted as a whole, and print
// what it says. Installing is left out.
func TestReadmeTryIt(t *testing.T) {
	readme, err := os.ReadFile("../../../../README.md")
	if err != nil {
		t.Fatal(err)
	}
	_, section, _ := strings.Cut(string(readme), "\n## Try it\n")
	blocks := regexp.MustCompile(`(?m)(^    .*\n)+`).FindAllString(section, 6)
	if len(blocks) < 6 {
		t.Fatal("the README lacks a start, two steps with their output, or an end under \"Try it\"")
	}
	commands, output, end := blocks[1]+blocks[3], blocks[2]+blocks[4], blocks[5]
	dir := t.TempDir()
	shell := exec.CommandContext(t.Context(), "sh", "-c", blocks[0]+commands+"test -e cluster/n4 || exit 1\n"+end)
	shell.Dir = dir
	shell.Env = append(os.Environ(), "PATH="+e2e.Bin+string(os.PathListSeparator)+os.Getenv("PATH"))
	out, err := shell.CombinedOutput()
	if err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	unread := string(out) // the lines come in order, so each step must print its own
	for _, line := range strings.Split(strings.TrimSpace(output), "\n") {
		want, open := strings.CutSuffix(strings.TrimSpace(line), "...") // what follows differs
		if !open {
			want += "\n"
		}
		_, rest, found := strings.Cut(unread, want)
		if !found {
			t.Fatalf("%q is not printed:\n%s", want, out)
		}
		unread = rest
	}
	left, err := os.ReadDir(dir)
	if err != nil || len(left) != 0 {
		t.Errorf("%v is left behind, %v", left, err)
	}
}

// The commands at the top of the Compose file make nodes that can be opened under another path,
// as in their containers.
func TestComposePreparation(t *testing.T) {
	t.Parallel()
	text, err := os.ReadFile("../../../../configs/docker/compose.yaml")
	e2e.OrFatal(t, err)
	var compose struct {
		Services map[string]struct{ Environment map[string]string }
	}
	e2e.OrFatal(t, yaml.Unmarshal(text, &compose))
	r := e2e.NewPageReader(t)
	preparation, _, _ := strings.Cut(string(text), "#   chown")
	_, preparation, _ = strings.Cut(preparation, "as root:\n")
	r.Shell("host", strings.ReplaceAll(preparation, "#", ""))

	mounted := filepath.Join(r.Home("container"), "volume")
	e2e.OrFatal(t, os.Rename(filepath.Join(r.Home("host"), "data", "n4"), mounted))
	for name, value := range compose.Services["n4"].Environment {
		r.Env = append(r.Env, name+"="+strings.Replace(value, "/data", mounted, 1))
	}
	r.Shell("container", `tae-node config validate --dir volume
		tae-node descriptor --cluster trial --addr n4:7700 --dir volume
		cmp n4.pub ../host/data/n4.pub`)
}
