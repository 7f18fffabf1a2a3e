package cli

import (
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/tae/tae/internal/base/units"
	"github.com/tae/tae/internal/cluster/config"
)

// pathFlags take a path, as does every flag whose name ends in -file or -dir.
var pathFlags = []string{"cluster", "config", "cursor", "dir", "evidence", "headers", "output", "profile", "receipts", "socket", "svg", "token-only", "tokens", "wrapped"}

// A normalized flag rewrites its argument into the form that its type parses.
type normalized struct {
	pflag.Value
	rewrite func(string) (string, error)
}

func (n normalized) Set(text string) error {
	text, err := n.rewrite(text)
	if err != nil {
		return err
	}
	return n.Value.Set(text)
}

// normalizeFlags lets the flags of c and its subcommands take 30d and ~/, as settings do.
func normalizeFlags(c *cobra.Command) {
	c.Flags().VisitAll(normalizeFlag)
	c.PersistentFlags().VisitAll(normalizeFlag)
	for _, sub := range c.Commands() {
		normalizeFlags(sub)
	}
}

func normalizeFlag(f *pflag.Flag) {
	isPath := slices.Contains(pathFlags, f.Name) || strings.HasSuffix(f.Name, "-file") || strings.HasSuffix(f.Name, "-dir")
	switch kind := f.Value.Type(); {
	case kind == "duration":
		f.Value = normalized{f.Value, func(text string) (string, error) {
			d, err := units.ParseDuration(text)
			return d.String(), err
		}}
	case kind == "string" && isPath:
		f.Value = normalized{f.Value, config.ExpandHome}
	case kind == "stringSlice" && isPath:
		f.Value = normalized{f.Value, eachItem(config.ExpandHome)}
	default:
		return
	}
	if f.DefValue == "0s" || f.DefValue == "[]" { // help hides these only for pflag's own types
		f.DefValue = ""
	}
}

// AcceptSizes lets a flag for an integer or a list of integers take sizes such as 64MiB.
func AcceptSizes(f *pflag.Flag) {
	f.Value = normalized{f.Value, eachItem(func(text string) (string, error) {
		if _, err := strconv.ParseInt(text, 0, 64); err == nil {
			return text, nil
		}
		size, err := units.ParseSize(text)
		return strconv.FormatInt(size, 10), err
	})}
}

func eachItem(rewrite func(string) (string, error)) func(string) (string, error) {
	return func(text string) (_ string, err error) {
		items := strings.Split(text, ",")
		for i := range items {
			if items[i], err = rewrite(items[i]); err != nil {
				return "", err
			}
		}
		return strings.Join(items, ","), nil
	}
}

// versionFlag makes --version print the same as the version command.
func versionFlag(root *cobra.Command) {
	root.Flags().Bool("version", false, "print the program's version")
	root.Version = Software()
	root.SetVersionTemplate("{{.Name}} {{.Version}}\n")
}
