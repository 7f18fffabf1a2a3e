package cli

import (
	"os"
	"regexp"
	"runtime/debug"
	"testing"
)

func TestOnlyAReleaseClaimsToBeOne(t *testing.T) {
	const after = " (after " + lastRelease + ")"
	for _, c := range []struct{ name, version, revision, want string }{
		{"go install of a tag", "v0.5.0", "", "v0.5.0"},
		{"checkout of a tag", "v0.5.0", "0123456789abcdef", "v0.5.0 0123456789ab"},
		{"modified checkout", "v0.5.0+dirty", "0123456789abcdef", "v0.5.0+dirty 0123456789ab" + after},
		{"release candidate", "v0.5.0-rc.1", "", "v0.5.0-rc.1" + after},
		{"go install of a commit", "v0.0.0-20260102030405-0123456789ab", "", "v0.0.0-20260102030405-0123456789ab" + after},
		{"no version control", "(devel)", "", "(devel)" + after},
	} {
		info := &debug.BuildInfo{
			Main:     debug.Module{Version: c.version},
			Settings: []debug.BuildSetting{{Key: "vcs.revision", Value: c.revision}},
		}
		if got := describeBuild(info); got != c.want {
			t.Errorf("%s: got %q, want %q", c.name, got, c.want)
		}
	}
}

func TestLastReleaseIsCurrent(t *testing.T) {
	table, err := os.ReadFile("../../CONTRIBUTING.md")
	if err != nil {
		t.Fatal(err)
	}
	rows := regexp.MustCompile("(?m)^\\| ([0-9.]+) \\| `[0-9a-f]+` \\|$").FindAllStringSubmatch(string(table), -1)
	if len(rows) == 0 {
		t.Fatal("CONTRIBUTING.md lists no releases")
	}
	if want := rows[len(rows)-1][1]; lastRelease != want {
		t.Errorf("lastRelease is %s, want %s as in CONTRIBUTING.md", lastRelease, want)
	}
}
