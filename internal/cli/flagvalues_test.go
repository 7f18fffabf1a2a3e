package cli

import (
	"strings"
	"testing"

	"github.com/spf13/pflag"
)

func TestExplainValue(t *testing.T) {
	flags := pflag.NewFlagSet("", pflag.ContinueOnError)
	flags.Uint16("max", 0, "")
	flags.Int("nodes", 0, "")
	flags.IntSlice("sizes", nil, "")
	flags.Bool("yes", false, "")
	for arg, want := range map[string]string{
		"--max=0.5":   `invalid argument "0.5" for "--max" flag: expected a whole number from 0 to 65535`,
		"--max=70000": "from 0 to 65535",
		"--nodes=x":   "expected a whole number",
		"--sizes=1,x": "separated by commas",
		"--yes=maybe": "expected true or false",
		"--other":     "unknown flag",
	} {
		got := explainValue(flags.Parse([]string{arg})).Error()
		if !strings.Contains(got, want) || strings.Contains(got, "strconv") {
			t.Errorf("%s: got %q, want %q", arg, got, want)
		}
	}
}
