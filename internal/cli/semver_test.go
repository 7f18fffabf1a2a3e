package cli

import (
	"runtime/debug"
	"testing"
)

func TestSemanticVersion(t *testing.T) {
	commit := []debug.BuildSetting{{Key: "vcs.revision", Value: "0123456789abcdef"}}
	for _, c := range []struct {
		recorded string
		settings []debug.BuildSetting
		want     string
	}{
		{"v1.2.3", commit, "1.2.3"},
		{"v1.2.3+dirty", commit, lastRelease + "+dev.0123456789ab"},
		{"v0.0.0-20260101000000-0123456789ab", commit, lastRelease + "+dev.0123456789ab"},
		{"(devel)", nil, lastRelease + "+dev"},
		{"", nil, lastRelease + "+dev"},
	} {
		info := &debug.BuildInfo{Main: debug.Module{Version: c.recorded}, Settings: c.settings}
		if got := semanticVersion(info); got != c.want {
			t.Errorf("%q: got %q, want %q", c.recorded, got, c.want)
		}
	}
}
