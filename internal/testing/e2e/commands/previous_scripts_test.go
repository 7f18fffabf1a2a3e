//go:build system

package commands

import (
	"archive/tar"
	"bytes"
	"io"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/tae/tae/internal/testing/sqltest"
)

const (
	// releasesVar lists the commits whose command scripts must still pass, the latest first.
	releasesVar = "TEST_TAE_E2E_RELEASES"
	// scriptsPassedVar says that TestScripts has just passed, which covers the unchanged scripts.
	scriptsPassedVar = "TEST_TAE_E2E_SCRIPTS_PASSED"

	firstRelease = "333640b"
)

// An exception replaces one line of a released script, in every release that has the line.
type exception struct{ script, line, instead, reason string }

func reworded(script, line, old, new string) exception {
	return exception{script, line, strings.Replace(line, old, new, 1), "it waits for words that 0.3.0 changed"}
}

var exceptions = []exception{
	{"complete.txt", `! exec grep -rE 'fB--([a-z-]+-)?(passphrase|password|secret|token|key|plaintext).fP=' pages`, "",
		"0.2.0 added --key, which names a table's key columns and is no secret"},
	{"complete.txt", `! exec grep -rE 'fB--(([a-z-]+-)?(passphrase|password|secret|token|plaintext)|[a-z-]+-key).fP=' pages`, "",
		"--node-key of tae-node backup takes a public key, which is no secret"},
	{"devterms.txt", "! exec tae-node dev --dir long/" + strings.Repeat("x", 95), "",
		"a node now runs in a directory with a long path, where earlier releases failed"},
	{"epochs.txt", "code 2 tae-node keyset refresh three --dir c/n1", "exec tae-node keyset refresh three --no-wait --dir c/n1",
		"0.3.0 refreshes a keyset that has several live epochs"},
	{"epochs.txt", "exec tae-node keyset close default --epoch 1 --undo --dir c/n3", "exec tae-node keyset close default --epoch 1 --undo --dir c/n2",
		"since 0.3.0, a node on which an epoch was reopened does not follow the others in destroying it"},
	reworded("replace.txt", `exec sh -c 'until tae-node keyset list --dir c/n2 | grep -q "proposed by n1: n4 in the place of n3"; do sleep 0.05; done'`,
		"in the place of", "replaces"),
	reworded("replace.txt", `exec sh -c 'until tae-node keyset list --dir c/n1 | grep -q "given up"; do sleep 0.05; done'`, "given up", "aborted"),
	{"reshare.txt", "exec tae-client doctor", "code 4 tae-client doctor",
		"since 0.3.0, doctor fails for a keyset that the client refuses to use"},
	reworded("share.txt", `exec sh -c 'until tae-node keyset list --dir c/n3 | grep "2 confirmed members, or all 2, have to agree first; 1 do"; do sleep 0.1; done'`,
		"have to agree first; 1 do", "must agree first; 1 agree"),
	{"typed.txt", "code 2 tae-client rotate --stores a.yaml --stores b.yaml", "code 2 tae-client rotate --check --stores a.yaml --stores b.yaml",
		"that refusal of 0.10.0 broke wrappers written for 0.9.0, whose callers override a default inventory"},
}

// Each release's own scripts pass with today's programs. Messages may change, so they are judged
// by exit codes, JSON fields and the contents of files.
func TestReleasedScripts(t *testing.T) {
	releases := strings.Fields(os.Getenv(releasesVar))
	if len(releases) == 0 {
		t.Skip("needs commits in " + releasesVar)
	}
	params, seen, used := scriptParams(), map[string]bool{}, map[exception]bool{}
	if os.Getenv(scriptsPassedVar) != "" {
		current, _ := filepath.Glob("../testdata/*.txt") // the pattern is valid
		for _, file := range current {
			script, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			_, key := judged("", string(script), nil)
			seen[key] = true
		}
	}
	params.Dir = t.TempDir()
	for _, release := range releases {
		scripts, distinct := releasedScripts(t, release), 0
		for name, script := range scripts {
			script, key := judged(name, script, used)
			if seen[key] {
				continue
			}
			seen[key], distinct = true, distinct+1
			if err := os.WriteFile(filepath.Join(params.Dir, release+"-"+name), []byte(script), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		t.Logf("%s: %d scripts, of which %d differ from later ones", release, len(scripts), distinct)
	}
	for _, e := range exceptions {
		// A run that omits the earlier releases does not see every excepted line.
		if !used[e] && slices.Contains(releases, firstRelease) {
			t.Errorf("no %s has the line %s, which is excepted because %s", e.script, e.line, e.reason)
		}
	}
	testscript.Run(t, params)
	t.Run("usage-0.3.0", testUsage)
}

// testUsage runs scripts as users of 0.3.0 could have written them, which its own tests do not
// cover. They also pass with its programs in TEST_TAE_E2E_BIN.
func testUsage(t *testing.T) {
	t.Parallel()
	type testKey struct{}
	params := scriptParams()
	params.Dir = "../testdata/usage-0.3.0"
	setup := params.Setup
	params.Setup = func(e *testscript.Env) error {
		e.Values[testKey{}] = e.T()
		return setup(e)
	}
	// postgres NAME starts a server, and sets the variable to its URL.
	params.Cmds["postgres"] = func(ts *testscript.TestScript, _ bool, args []string) {
		ts.Setenv(args[0], sqltest.StartPostgres(ts.Value(testKey{}).(testing.TB)).URL)
	}
	testscript.Run(t, params)
}

// releasedScripts returns a commit's scripts by name.
func releasedScripts(t *testing.T, commit string) map[string]string {
	git := exec.CommandContext(t.Context(), "git", "archive", commit, ":(glob)internal/**/e2e/testdata/*.txt")
	git.Dir, git.Stderr = "../../../..", t.Output()
	out, err := git.Output()
	if err != nil {
		t.Fatal(err)
	}
	scripts := map[string]string{}
	for archive := tar.NewReader(bytes.NewReader(out)); ; {
		header, err := archive.Next()
		if err == io.EOF && len(scripts) > 0 {
			return scripts
		} else if err != nil {
			t.Fatalf("%s: %v", commit, err)
		}
		if header.Typeflag == tar.TypeReg {
			text, err := io.ReadAll(archive)
			if err != nil {
				t.Fatal(err)
			}
			scripts[path.Base(header.Name)] = string(text)
		}
	}
}

var (
	matchesOutput = regexp.MustCompile(`^(\[\S+\] )*(! )?(stdout |stderr |grep .*/log$)`)
	jsonField     = regexp.MustCompile(`"[a-z_]+"[:']`)
)

// judged blanks the lines of a script that match messages, and applies the exceptions. Line
// numbers stay. Scripts that do the same have the same key.
func judged(name, script string, used map[exception]bool) (_, key string) {
	lines := strings.Split(script, "\n")
	files := slices.IndexFunc(lines, func(line string) bool { return strings.HasPrefix(line, "-- ") })
	if files < 0 {
		files = len(lines)
	}
	for _, e := range exceptions {
		// A later release may have the line for another purpose, beside its replacement.
		if i := slices.Index(lines[:files], e.line); e.script == name && i >= 0 && (e.instead == "" || !slices.Contains(lines, e.instead)) {
			lines[i], used[e] = e.instead, true
		}
	}
	for i, line := range lines[:files] {
		if matchesOutput.MatchString(line) && !jsonField.MatchString(line) {
			lines[i] = ""
		} else if line != "" && line[0] != '#' {
			key += line + "\n"
		}
	}
	return strings.Join(lines, "\n"), key + strings.Join(lines[files:], "\n")
}
