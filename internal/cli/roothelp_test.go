package cli

import (
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/tae/tae/internal/cli/exit"
)

func TestOnlyTheRootHelpEndsWithExitCodes(t *testing.T) {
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
		if got := help(word); !strings.HasPrefix(got, "A program"+manualHelp) || !strings.HasSuffix(got, exit.Help()+"\n") {
			t.Errorf("%s does not lead from the manual to the exit codes:\n%s", word, got)
		}
	}
	if got := help("part", "--help"); strings.Contains(got, exit.Help()) {
		t.Errorf("the help of a command has the exit codes:\n%s", got)
	}
}
