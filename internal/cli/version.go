package cli

import (
	"fmt"
	"runtime/debug"

	"github.com/spf13/cobra"

	"github.com/tae/tae/internal/base/lazyregexp"
)

// lastRelease is the latest release in the history of this source. It is a constant because
// a build from a module proxy or a shallow clone has no history.
const lastRelease = "0.18.0"

// releaseTag matches the version that Go records for an unmodified, tagged release. Any other
// build has a pseudo-version, a suffix such as +dirty, or "(devel)".
var releaseTag = lazyregexp.New(`^v\d+\.\d+\.\d+$`)

// Software is the program's version and commit as the build records them. Unless the build is
// a release, the release that it follows comes last.
func Software() string {
	info, ok := debug.ReadBuildInfo()
	if !ok {
		info = &debug.BuildInfo{Main: debug.Module{Version: "unknown"}}
	}
	return describeBuild(info)
}

func describeBuild(info *debug.BuildInfo) string {
	text := info.Main.Version
	for _, s := range info.Settings {
		if s.Key == "vcs.revision" && len(s.Value) >= 12 {
			text += " " + s.Value[:12]
		}
	}
	if releaseTag().MatchString(info.Main.Version) {
		return text
	}
	return text + " (after " + lastRelease + ")"
}

// VersionCommand prints the program's version.
func VersionCommand() *cobra.Command {
	return &cobra.Command{Use: "version", Short: "Print the program's version", Args: NoArgs, Run: func(c *cobra.Command, _ []string) {
		fmt.Fprintln(c.OutOrStdout(), c.Root().Name(), Software())
	}}
}
