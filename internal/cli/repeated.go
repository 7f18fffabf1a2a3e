package cli

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/tae/tae/internal/cli/exit"
)

// A Repeat says what happens if a flag is given several values.
type Repeat string

// The rules for a repeated flag. Wrappers put their defaults before the user's arguments, so the last
// value wins unless a Subject says otherwise.
const (
	lastWarns Repeat = "last value, with a warning"
	lastWins  Repeat = "last value"
	collects  Repeat = "list" // the flag's own type keeps every value
	RunsEach  Repeat = "one run for each value"
	Refused   Repeat = "usage error"
)

// settingFlags say how a command runs, and not what it acts on.
var settingFlags = []string{"concurrency", "config", "db-timeout", "dir", "job-timeout", "json", "quiet", "rate", "timeout"}

// A Subject names the flags that tell a command what to check or cancel. To leave out
// one of their values would give a wrong result.
type Subject struct {
	Command string // without the program's name
	With    string // the boolean flag that makes the command check or cancel, if it needs one
	Flags   []string
	Rule    Repeat // RunsEach or Refused; RunsEach only for a cancellation, and a value that is not secret
}

// ruleOf returns the rule for a flag of c, whose flags have been parsed.
func ruleOf(c *cobra.Command, f *pflag.Flag, subjects []Subject) Repeat {
	kind := f.Value.Type()
	if kind == "strings" || strings.HasSuffix(kind, "Slice") || strings.HasSuffix(kind, "Array") {
		return collects
	}
	for _, s := range subjects {
		given, _ := c.Flags().GetBool(s.With) // false for another command
		applies := c.CommandPath() == c.Root().Name()+" "+s.Command && (s.With == "" || given)
		if applies && slices.Contains(s.Flags, f.Name) {
			return s.Rule
		}
	}
	if slices.Contains(settingFlags, f.Name) {
		return lastWins
	}
	return lastWarns
}

// GuardFlags makes the commands below c apply the rules to args, the program's arguments. A flag's
// text may contain a password, so only the errors of RunsEach have it.
func GuardFlags(c *cobra.Command, args []string, subjects []Subject) {
	for _, sub := range c.Commands() {
		GuardFlags(sub, args, subjects)
	}
	run := c.RunE
	if run == nil {
		return
	}
	c.RunE = func(c *cobra.Command, operands []string) error {
		given, err := givenFlags(c, args)
		if err != nil {
			return exit.With(exit.Usage, err)
		}
		var each *givenFlag
		for _, f := range given {
			warnOfOctal(c, f)
			switch rule := ruleOf(c, f.Flag, subjects); {
			case len(f.values) == 1:
			case rule == RunsEach && each == nil:
				each = f
			case rule == RunsEach, rule == Refused:
				return exit.With(exit.Usage, fmt.Errorf("--%s is given %d values, and takes one here; run the command once for each", f.Name, len(f.values)))
			case rule == lastWarns:
				Warnf(c.ErrOrStderr(), "--%s is given %d values, and only the last is used", f.Name, len(f.values))
			}
		}
		if each == nil {
			return run(c, operands)
		}
		var failures []error
		for _, value := range each.values {
			if err := each.Value.Set(value); err != nil {
				return err
			}
			if err := run(c, operands); err != nil {
				failures = append(failures, fmt.Errorf("--%s %s: %w", each.Name, value, err))
			}
		}
		return errors.Join(failures...)
	}
}

// A givenFlag is a flag with its distinct values, as they were typed.
type givenFlag struct {
	*pflag.Flag
	values []string
}

// givenFlags parses the arguments of c again, without setting anything.
func givenFlags(c *cobra.Command, args []string) (given []*givenFlag, err error) {
	flags := pflag.NewFlagSet("", pflag.ContinueOnError)
	flags.AddFlagSet(c.Flags())
	err = flags.ParseAll(args, func(f *pflag.Flag, value string) error {
		i := slices.IndexFunc(given, func(g *givenFlag) bool { return g.Flag == f })
		if i < 0 {
			given = append(given, &givenFlag{f, []string{value}})
		} else if !slices.Contains(given[i].values, value) {
			given[i].values = append(given[i].values, value)
		}
		return nil
	})
	return given, err
}

// warnOfOctal warns of a number such as --epoch 010, which the flag parser reads as 8.
func warnOfOctal(c *cobra.Command, f *givenFlag) {
	kind := strings.TrimPrefix(f.Value.Type(), "u")
	if !strings.HasPrefix(kind, "int") || kind == "intSlice" { // whose items are always decimal
		return
	}
	for _, value := range f.values {
		read, _ := strconv.ParseInt(value, 0, 64) // it succeeds for a value that was accepted and is all digits
		if decimal, err := strconv.ParseInt(value, 10, 64); err == nil && decimal != read {
			Warnf(c.ErrOrStderr(), "--%s is read as %d, because a leading zero makes it octal; write %[2]d or %d", f.Name, read, decimal)
		}
	}
}
