package cli

import (
	"runtime/debug"
	"strings"
)

// SemanticVersion is the program's version for clients that parse it: that of the release, or
// that of the release which the build follows, with "+dev" and the commit if it is known.
func SemanticVersion() string {
	info, ok := debug.ReadBuildInfo()
	if !ok {
		info = new(debug.BuildInfo)
	}
	return semanticVersion(info)
}

func semanticVersion(info *debug.BuildInfo) string {
	if releaseTag().MatchString(info.Main.Version) {
		return strings.TrimPrefix(info.Main.Version, "v")
	}
	// Terraform's provider takes any metadata that contains "ent" for Vault Enterprise.
	version := lastRelease + "+dev"
	for _, s := range info.Settings {
		if s.Key == "vcs.revision" && len(s.Value) >= 12 {
			version += "." + s.Value[:12]
		}
	}
	return version
}
