package config

import (
	"log/slog"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

func TestWarnings(t *testing.T) {
	const rights = "clients:\n  a:\n    k: "
	for _, c := range []struct {
		into any
		text string
		want []string
	}{
		{new(Policy), rights + "\n      limits:\n        decrypt:\n          per_day:\n\n", []string{"line 6: clients.a.k.limits.decrypt.per_day: has no value, and is read as no limit"}},
		{new(Policy), rights + "{limits: {decrypt: {per_day: null}}}", []string{"per_day: has no value, and is read as no limit"}},
		{new(Policy), rights + "{encrypt, decrypt\n    }", []string{"line 3: clients.a.k.encrypt: has no value, and is read as false", "line 3: clients.a.k.decrypt"}},
		{new(Policy), rights + "&r {rotate: }\n    l: *r\n    m: {<<: *r}", []string{"line 3: clients.a.k.rotate"}},
		{new(Policy), rights + "{expires: }", []string{"expires: has no value, and is read as empty"}},
		{new(Policy), "keysets: {t: {layers: 010}}", []string{"line 1: keysets.t.layers: 010 is read as 8, because a leading zero makes it octal; write 8 or 10"}},
		{new(Node), "audit: {max_bytes: 010_000}", []string{"is read as 4096"}},
		{new(Node), "require_full_checks:\nops:\n", []string{"line 1: require_full_checks: has no value, and is read as an empty list", "line 2: ops: has no value, and is read as not set"}},
		{new(Node), "listen:\n- a\n-\n", []string{"line 3: listen[1]: has no value, and is left out"}},
		{new(Client), "follow:", []string{"is read as not set"}},
		{new(Client), "keyset: !env NAME", []string{"line 1: keyset: its tag (!NAME) is ignored"}},
		{new(Node), "name: 010\nquic: no\nlisten: []\naudit: {}\nbackup: null\nmin_epoch_age: 0\nlimits: {workers: 07, in_flight: 0x10, connections: !!int 0o10}", nil},
	} {
		d := new(decoder)
		if err := d.parse([]byte(c.text), c.into); err != nil || len(d.warnings) != len(c.want) {
			t.Errorf("%q: got %q and %v, want %q", c.text, d.warnings, err, c.want)
			continue
		}
		for i, want := range c.want {
			if !strings.Contains(d.warnings[i], want) {
				t.Errorf("%q: got %q, want %q", c.text, d.warnings[i], want)
			}
		}
	}
}

func TestWarningsArePublishedOnceForEachContent(t *testing.T) {
	var got []string
	SetWarnings(func(text string) { got = append(got, text) })
	defer SetWarnings(nil)
	cluster := &Cluster{Clients: map[string]PublicKey{"a": {}}}
	text := "version: 1\nclients: {a: {k: {limits: {decrypt: {per_day: 01000}}}}}\n"
	for _, text := range []string{text, text, text + "# changed\n"} {
		policy, err := LoadPolicy(write(t, text), cluster)
		if err != nil || policy.Clients["a"]["k"].Limits.Decrypt.PerDay != 512 {
			t.Fatalf("got %+v and %v, want the limit that 0.9.0 reads", policy, err)
		}
	}
	if len(got) != 2 {
		t.Errorf("got %q, want two warnings", got)
	}
	got = nil
	if _, err := LoadPolicy(write(t, "version: 1\nclients:\n a:\n"+numbered("  k%d:\n", 1000)), cluster); err != nil || len(got) != maxWarnings+1 {
		t.Errorf("got %d warnings and %v, want %d", len(got), err, maxWarnings+1)
	}
}

func TestWarningsReachTheLogOfTheApplication(t *testing.T) {
	SetWarnings(nil) // which forgets the files of other tests
	var log strings.Builder
	load := Loader{Log: slog.New(slog.NewTextHandler(&log, nil))}
	// Both files are incomplete, which is checked later.
	_, _ = load.Client(write(t, "version: 1\nkeyset:\n"), nil)
	_, _ = load.Cluster(write(t, "version: 1\nclients:\n"))
	if got := strings.Count(log.String(), "has no value"); got != 2 {
		t.Errorf("got %q, want two warnings", &log)
	}
}

// A block of a guide may be a part of any file, so each is read as all of them.
func TestExamplesDrawNoWarning(t *testing.T) {
	block := regexp.MustCompile("(?s)```yaml\n(.*?)```")
	examples := 0
	for _, pattern := range []string{"configs/*.yaml", "README.md", "docs/*.md", "docs/*/*.md"} {
		files, _ := filepath.Glob("../../../" + pattern) // the pattern is valid
		for _, file := range files {
			content, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			if strings.HasSuffix(file, ".yaml") {
				content = []byte("```yaml\n" + string(content) + "```")
			}
			for _, match := range block.FindAllSubmatch(content, -1) {
				examples++
				for _, v := range []any{new(Node), new(Client), new(Cluster), new(Policy), new(Access), new(Dataset)} {
					d := new(decoder)
					_ = d.parse(match[1], v) // it fails for all other kinds of file
					if len(d.warnings) > 0 {
						t.Errorf("%s as %T: %q", file, v, d.warnings)
					}
				}
			}
		}
	}
	if examples < 15 {
		t.Errorf("got %d examples, want at least 15", examples)
	}
}
