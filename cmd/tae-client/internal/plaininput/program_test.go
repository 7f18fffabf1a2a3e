//go:build unix

package plaininput

import (
	"io"
	"os"
	"strings"
	"testing"

	"github.com/tae/tae/internal/cli/exit"
	"github.com/tae/tae/internal/testing/must"
)

func TestOnlySuccessEndsAProgramsOutput(t *testing.T) {
	for _, c := range []struct {
		args          []string
		output, fault string
	}{
		{[]string{"sh", "-c", "echo dump", "hunter2"}, "dump\n", ""},
		{[]string{"sh", "-c", "echo du; exit 7", "hunter2"}, "du\n", "exit status 7"},
		{[]string{"sh", "-c", "echo du; exec >&-; kill -KILL $$", "hunter2"}, "du\n", "killed"},
		{[]string{"pg_dunp", "hunter2"}, "", `"pg_dunp": executable file not found`},
		{[]string{"PASSWORD=hunter2", "pg_dump"}, "", "not found"},
		{[]string{"/bin/mysqldump -phunter2"}, "", "no such file"},
	} {
		p := NewProgram(t.Context(), c.args)
		output, err := io.ReadAll(p)
		_, again := io.ReadAll(p)
		p.Stop()

		if string(output) != c.output || again != err || (err == nil) != (c.fault == "") {
			t.Fatalf("%q: got %q and %v, and then %v", c.args, output, err, again)
		}
		if err == nil {
			continue
		}
		if exit.Code(err) != exit.Input || !strings.Contains(err.Error(), c.fault) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%q: got %v, want %q without an argument", c.args, err, c.fault)
		}
	}
}

func TestProgramStartsAtTheFirstRead(t *testing.T) {
	t.Chdir(t.TempDir())
	p := NewProgram(t.Context(), []string{"touch", "started"})
	p.Stop()

	if _, err := os.Stat("started"); err == nil || p.cmd.Process != nil {
		t.Error("the program has run")
	}
}

func TestStopEndsAProgram(t *testing.T) {
	p := NewProgram(t.Context(), []string{"sh", "-c", "echo; exec sleep 1000"})
	_, err := p.Read(make([]byte, 1))
	must.Succeed(t, err)
	p.Stop()

	if state := p.cmd.ProcessState.String(); state != "signal: terminated" {
		t.Errorf("the program has ended with %q", state)
	}
}
