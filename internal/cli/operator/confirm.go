package operator

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"golang.org/x/term"

	"github.com/tae/tae/internal/cli/exit"
)

// A Terminal is where the operator is asked.
type Terminal struct {
	In  io.Reader // nil if nobody can be asked, as in a script
	Out io.Writer
}

// StandardTerminal prompts on out, and reads standard input if that is a terminal.
func StandardTerminal(out io.Writer) Terminal {
	if !term.IsTerminal(int(os.Stdin.Fd())) {
		return Terminal{Out: out}
	}
	return Terminal{In: os.Stdin, Out: out}
}

// Attended reports whether the operator can be asked.
func (t Terminal) Attended() bool { return t.In != nil }

// A Question asks for the operator's consent.
type Question struct {
	Prompt string
	// Word must be typed exactly. If it is empty, y or yes in any case is consent.
	Word string
	// The texts of the errors if nobody can be asked, and after any other answer.
	Unattended, Declined string
}

// Confirm returns nil if yes is set, as by the flag --yes, or if the operator consents. A refusal,
// the end of the input and the lack of a terminal are errors with the exit code for usage.
func (t Terminal) Confirm(q Question, yes bool) error {
	if yes {
		return nil
	}
	if !t.Attended() {
		return exit.With(exit.Usage, errors.New(q.Unattended))
	}
	fmt.Fprint(t.Out, q.Prompt)
	answer, err := bufio.NewReader(t.In).ReadString('\n')
	if err != nil && !errors.Is(err, io.EOF) {
		return err
	}
	if !q.accepts(strings.TrimSpace(answer)) {
		return exit.With(exit.Usage, errors.New(q.Declined))
	}
	return nil
}

func (q Question) accepts(answer string) bool {
	if q.Word != "" {
		return answer == q.Word
	}
	return slices.Contains([]string{"y", "yes"}, strings.ToLower(answer))
}
