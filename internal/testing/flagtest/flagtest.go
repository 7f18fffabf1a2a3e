// Package flagtest gives every flag of a program two values, and checks that none is dropped in silence.
package flagtest

import (
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/tae/tae/internal/cli"
	"github.com/tae/tae/internal/cli/exit"
)

// silent are the settings that docs/reference/inputs.md lists.
var silent = []string{"concurrency", "config", "db-timeout", "dir", "job-timeout", "json", "quiet", "rate", "timeout"}

// modes are the flags that turn a command into a check or a cancellation.
var modes = []string{"check", "cancel", "undo"}

// Repeat runs each command of the program once for each of its flags, with an action that only
// records the flag's value.
func Repeat(t *testing.T, root func() *cobra.Command, subjects ...cli.Subject) {
	for _, c := range commands(root()) {
		path := strings.Fields(c.CommandPath())[1:]
		c.InheritedFlags() // which adds them to Flags
		c.Flags().VisitAll(func(f *pflag.Flag) {
			got := outcome(t, root(), subjects, path, "", f.Name)
			isSubject := slices.ContainsFunc(subjects, func(s cli.Subject) bool {
				return s.Command == strings.Join(path, " ") && s.With == "" && slices.Contains(s.Flags, f.Name)
			})
			want := "warning"
			if slices.Contains(silent, f.Name) {
				want = "silence"
			}
			if !isSubject && got != want && got != "list" {
				t.Errorf("%s --%s: got %s, want %s", c.CommandPath(), f.Name, got, want)
			}
			hasSubject := slices.ContainsFunc(subjects, func(s cli.Subject) bool { return s.Command == strings.Join(path, " ") && s.With == f.Name })
			if slices.Contains(modes, f.Name) && !hasSubject && c.CommandPath() != "tae-node cluster block" { // which has no flag for its subject
				t.Errorf("%s --%s: no cli.Subject says which flags it acts on", c.CommandPath(), f.Name)
			}
		})
	}
	for _, s := range subjects {
		for _, flag := range s.Flags {
			if got := outcome(t, root(), subjects, strings.Fields(s.Command), s.With, flag); got != string(s.Rule) && got != "list" {
				t.Errorf("%s --%s: got %s, want %s", s.Command, flag, got, s.Rule)
			}
		}
	}
}

func commands(c *cobra.Command) (all []*cobra.Command) {
	for _, sub := range c.Commands() {
		all = append(append(all, sub), commands(sub)...)
	}
	return all
}

// outcome says what the command at path does with two values of a flag. with may name a boolean flag to set.
func outcome(t *testing.T, root *cobra.Command, subjects []cli.Subject, path []string, with, name string) string {
	c, _, err := root.Find(path)
	if err != nil || c.Flag(name) == nil {
		t.Fatalf("%v has no flag --%s: %v", path, name, err)
	}
	flag := c.Flag(name)
	values, ok := map[string][2]string{"bool": {"false", "true"}, "duration": {"11s", "22s"}, "bytesBase64": {"AAAA", "BBBB"}}[flag.Value.Type()]
	if !ok {
		values = [2]string{"11111", "22222"}
	}
	args := []string{"--" + name + "=" + values[0], "--" + name + "=" + values[1]}
	if with != "" {
		args = append(args, "--"+with)
	}
	var seen []string
	c.RunE = func(*cobra.Command, []string) error {
		seen = append(seen, flag.Value.String())
		return nil
	}
	var stderr strings.Builder
	c.SetErr(&stderr)
	cli.GuardFlags(c, args, subjects)
	if err := c.ParseFlags(args); err != nil {
		t.Fatalf("%v %v: %v", path, args, err)
	}
	err = c.RunE(c, nil)
	switch {
	case exit.Code(err) == exit.Usage && len(seen) == 0:
		return string(cli.Refused)
	case err != nil || len(seen) == 0:
		t.Fatalf("%v %v: ran %d times: %v", path, args, len(seen), err)
	case slices.Equal(seen, values[:]):
		return string(cli.RunsEach)
	case strings.Contains(seen[0], values[0]) && strings.Contains(seen[0], values[1]) && stderr.Len() == 0:
		return "list"
	case strings.Contains(seen[0], values[0]):
		return "a warning about a value that is used"
	case strings.Contains(stderr.String(), "warning: --"+name+" "):
		return "warning"
	}
	return "silence"
}
