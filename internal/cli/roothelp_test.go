package cli

import (
	"strings"
	"testing"

	"github.com/spf13/cobra"
)

func TestOnlyTheRootHelpNamesTheManual(t *testing.T) {
	help := func(args ...string) string {
		root := Group(&cobra.Command{Use: "program", Short: "A program"})
		root.AddCommand(Group(&cobra.Command{Use: "part"}))
		rootHelp(root)
		var out strings.Builder
		root.SetOut(&out)
		root.SetArgs(args)
		if err := root.Execute(); err != nil {
			t.Fatal(err)
		}
		return out.String()
	}
	for _, word := range []string{"--help", "help"} {
		if got := help(word); !strings.HasPrefix(got, "A program"+manualHelp) || !strings.Contains(got, "docs/reference/exit-codes.md") {
			t.Errorf("%s does not name the manual and the exit codes:\n%s", word, got)
		}
	}
	if got := help("part", "--help"); strings.Contains(got, manualHelp) {
		t.Errorf("the help of a command names the manual:\n%s", got)
	}
}
