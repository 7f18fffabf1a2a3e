package cli

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/tae/tae/internal/cli/exit"
)

func TestGuardFlags(t *testing.T) {
	for _, c := range []struct {
		args, runs, stderr string
		code               int
	}{
		{"run --db a --db a", "a/0", "", 0},
		{"--config a run --config b", "/0", "", 0},
		{"run --db hunter2 -d=b", "b/0", "warning: --db is given 2 values, and only the last is used\n", 0},
		{"run --db --db -- --db b", "--db/0", "", 0},
		{"run --epoch 1 --epoch 2", "/2", "warning: --epoch is given 2 values, and only the last is used\n", 0},
		{"run --epoch 1 --epoch 2 --cancel=false", "/2", "warning: --epoch is given 2 values, and only the last is used\n", 0},
		{"run --epoch 1 --epoch 2 --epoch 1 --cancel", "/1 /2", "", 0},
		{"run --epoch 9 --epoch 2 --cancel", "/9 /2", "", exit.Epoch},
		{"run --epoch 1 --epoch 2 --db a --db b --cancel", "", "", exit.Usage},
		{"run --check --db a --db b", "", "", exit.Usage},
		{"run --epoch 010", "/8", "warning: --epoch is read as 8, because a leading zero makes it octal; write 8 or 10\n", 0},
		{"run --epoch 07 --db 010", "010/7", "", 0},
	} {
		var db string
		var epoch uint16
		var runs []string
		run := &cobra.Command{Use: "run", RunE: func(*cobra.Command, []string) error {
			runs = append(runs, fmt.Sprint(db, "/", epoch))
			if epoch == 9 {
				return exit.With(exit.Epoch, errors.New("no such epoch"))
			}
			return nil
		}}
		run.Flags().StringVarP(&db, "db", "d", "", "")
		run.Flags().Uint16Var(&epoch, "epoch", 0, "")
		run.Flags().Bool("check", false, "")
		run.Flags().Bool("cancel", false, "")
		root := Group(&cobra.Command{Use: "program"})
		root.PersistentFlags().String("config", "", "")
		root.AddCommand(run)
		var stderr strings.Builder
		root.SetErr(&stderr)
		root.SetArgs(strings.Fields(c.args))
		GuardFlags(root, strings.Fields(c.args), []Subject{
			{Command: "run", With: "check", Flags: []string{"db"}, Rule: Refused},
			{Command: "run", With: "cancel", Flags: []string{"epoch", "db"}, Rule: RunsEach},
		})
		err := root.Execute()
		code := exit.Code(err)
		if code == exit.Epoch && err.Error() != "--epoch 9: no such epoch" {
			t.Errorf("%s: got %q, which should name the value that failed", c.args, err)
		}
		if got := strings.Join(runs, " "); got != c.runs || stderr.String() != c.stderr || code != c.code {
			t.Errorf("%s: got runs %q, %q and code %d; want %q, %q and %d", c.args, got, &stderr, code, c.runs, c.stderr, c.code)
		}
	}
}
