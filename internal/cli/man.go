package cli

import (
	"os"
	"runtime/debug"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/cobra/doc"

	"github.com/tae/tae/internal/cli/exit"
)

// ManCommand writes the manual pages of a program, one for each of its commands. It is for
// those who package the program, so it is hidden.
func ManCommand() *cobra.Command {
	return &cobra.Command{
		Use:    "man DIR",
		Short:  "Write the manual pages into a directory",
		Hidden: true,
		Args:   ArgsBetween(1, 1, "a directory for the manual pages"),
		RunE: func(c *cobra.Command, args []string) error {
			if err := os.MkdirAll(args[0], 0o755); err != nil {
				return err
			}
			root := c.Root()
			root.InitDefaultCompletionCmd()
			root.DisableAutoGenTag = true // the date and a name of cobra's at the end
			root.Long += "\n\n" + exit.Help()
			prepareMan(root)
			return doc.GenManTree(root, &doc.GenManHeader{Section: "1", Source: "tae", Manual: "Threshold authenticated encryption", Date: builtAt()}, args[0])
		},
	}
}

// prepareMan makes markdown of help texts, from which cobra makes pages: what a markdown
// reader would take for markup is meant as it is, but in indented lines, which are code.
func prepareMan(c *cobra.Command) {
	c.Long, c.Short = escapeMarkdown(c.Long), escapeMarkdown(c.Short)
	for _, sub := range c.Commands() {
		prepareMan(sub)
	}
}

func escapeMarkdown(text string) string {
	escape := strings.NewReplacer("<", `\<`, "*", `\*`, "_", `\_`)
	lines := strings.Split(text, "\n")
	for i, line := range lines {
		if !strings.HasPrefix(line, "\t") && !strings.HasPrefix(line, "    ") {
			lines[i] = escape.Replace(line)
		}
	}
	return strings.Join(lines, "\n")
}

// builtAt is the time of the commit that the program was built from, so that the same
// program writes the same pages; nil, which means now, where that is not known.
func builtAt() *time.Time {
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return nil
	}
	for _, s := range info.Settings {
		if s.Key == "vcs.time" {
			if t, err := time.Parse(time.RFC3339, s.Value); err == nil {
				return &t
			}
		}
	}
	return nil
}
