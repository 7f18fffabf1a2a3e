package bootstrap

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/tae/tae/internal/base/atomicfile"
	"github.com/tae/tae/internal/base/textfile"
	"github.com/tae/tae/internal/cli"
	"github.com/tae/tae/internal/cli/exit"
	"github.com/tae/tae/internal/cli/operator"
)

const (
	recordFile  = "setup.txt" // the confirmed lines
	clusterFile = "cluster.yaml"
	maxInput    = 1 << 20
)

// A Dialogue is how a participant exchanges lines and confirms them.
type Dialogue struct {
	in       io.Reader
	attended bool      // in is a terminal
	out      io.Writer // for scripts: only the own line and the code
	prompts  io.Writer
	notes    io.Writer
	code     *string       // nil without --code
	wait     time.Duration // for the others, after the confirmation
}

// Command adds the flags and help that both programs share to c, and makes it call run.
func Command(c *cobra.Command, run func(context.Context, *Dialogue) error) *cobra.Command {
	d := new(Dialogue)
	c.Long += `

The command prints a public line. Send it to the others, by mail or chat, and paste theirs (at
most 1 MiB of text). It then shows a code. Compare that with everyone together, in a call or
a room, and enter the code that you heard. After an interruption, repeat the command.

Without a terminal, run it with empty input, then with the lines as input, and then also with
--code. The exit code is 10 while lines, the code or nodes are missing, 12 for a wrong --code,
and 4 if the lines or existing files are refused.`
	c.Flags().Func("code", "the `CODE` that all participants have compared (default: ask)", func(text string) error {
		d.code = &text
		return nil
	})
	c.Flags().DurationVar(&d.wait, "wait", 10*time.Minute, "how long to wait for the nodes after the confirmation")
	c.Args = cli.NoArgs
	c.RunE = func(c *cobra.Command, _ []string) error {
		if d.wait < 0 {
			return exit.With(exit.Usage, errors.New("--wait must not be negative"))
		}
		d.in, d.out, d.prompts, d.notes = c.InOrStdin(), c.OutOrStdout(), c.ErrOrStderr(), cli.Notes(c)
		d.attended = operator.StandardTerminal(d.prompts).Attended()
		err := run(c.Context(), d)
		if code := exit.Code(err); code == exit.OK || code == exit.Usage || code == exit.Config {
			return err
		}
		return fmt.Errorf("%w\nthe set-up is not complete; repeat the command to continue it", err)
	}
	return c
}

// agree returns the list that the participant has confirmed, now or in an earlier run.
func (d *Dialogue) agree(ctx context.Context, dir string, own Line) (*List, error) {
	file := filepath.Join(dir, recordFile)
	if exists(file) {
		list, err := loadRecord(file, own)
		if err != nil {
			return nil, err
		}
		fmt.Fprintf(d.notes, "Continuing with the confirmed lines in %s.\n", file)
		fmt.Fprintln(d.out, own)
		return list, d.show(list)
	}
	list, err := d.exchange(ctx, own)
	if err == nil {
		err = d.show(list)
	}
	if err == nil && d.code == nil {
		err = d.askCode(ctx, list)
	}
	if err != nil {
		return nil, err
	}
	return list, atomicfile.WriteBytes(file, []byte(record(list, own)), atomicfile.Options{Exclusive: true, InheritOwner: true})
}

func (d *Dialogue) exchange(ctx context.Context, own Line) (*List, error) {
	fmt.Fprintln(d.notes, "Send this public line to everyone:")
	if _, err := fmt.Fprintln(d.out, own); err != nil {
		return nil, err
	}
	lines := []Line{own} // or an impostor's could take its place
	for {
		if d.attended {
			fmt.Fprintln(d.prompts, pastePrompt(runtime.GOOS))
		} else {
			fmt.Fprintln(d.notes, "Reading their lines from standard input.")
		}
		// To the end, so that no pasted text is left to answer the next question.
		text, err := interruptible(ctx, func() ([]byte, error) { return textfile.ReadExact(d.in, maxInput) })
		if err != nil {
			return nil, exit.With(exit.Input, fmt.Errorf("reading the lines: %w", err))
		}
		found, damaged := findLines(string(text))
		if damaged > 0 {
			cli.Warnf(d.prompts, "damaged lines were skipped: %d; if one is missing, copy it again, from %s to %s", damaged, linePrefix, lineSuffix)
		}
		lines = append(lines, found...)
		list, err := newList(lines)
		if !errors.Is(err, errIncomplete) || !d.attended || alphanumeric(string(text)) == "" {
			return list, err
		}
		fmt.Fprintln(d.prompts, err)
	}
}

// pastePrompt names the keys that end a terminal's input.
func pastePrompt(goos string) string {
	if goos == "windows" {
		return "Paste their lines, then press Enter, Ctrl-Z and Enter."
	}
	return "Paste their lines, then press Enter and Ctrl-D."
}

const wrongCode = "that is not the whole code of these lines; unless it was mistyped, someone has other lines, and all must exchange them again"

// show prints a list and its code, and fails if --code is another.
func (d *Dialogue) show(list *List) error {
	fmt.Fprint(d.prompts, list.summary())
	_, err := fmt.Fprintln(d.out, "code:", list.code())
	if d.code != nil && !list.confirmedBy(*d.code) {
		return exit.With(exit.Authentication, errors.New("--code: "+wrongCode))
	}
	return err
}

func (d *Dialogue) askCode(ctx context.Context, list *List) error {
	fmt.Fprintf(d.prompts, "Call all %d together. Each names their row, and one reads the code out.\n", len(list.lines()))
	answers := bufio.NewReader(d.in)
	for d.attended {
		fmt.Fprint(d.prompts, "Once all agree, enter the code that you heard: ")
		answer, err := interruptible(ctx, func() ([]byte, error) { return answers.ReadSlice('\n') })
		if err != nil {
			fmt.Fprintln(d.prompts)
			break
		}
		if list.confirmedBy(string(answer)) {
			return nil
		}
		if alphanumeric(string(answer)) != "" { // on Windows, the Enter after Ctrl-Z arrives here
			fmt.Fprintln(d.prompts, wrongCode)
		}
	}
	return exit.With(exit.Quorum, errors.New("nothing was confirmed; once all agree, give the same lines again, and the code that you heard with --code"))
}

// interruptible abandons a read when ctx ends, since a signal does not end the read.
func interruptible(ctx context.Context, read func() ([]byte, error)) ([]byte, error) {
	var text []byte
	done := make(chan error, 1)
	go func() {
		var err error
		text, err = read()
		done <- err
	}()
	select {
	case err := <-done:
		return text, err
	case <-ctx.Done():
		return nil, operator.ErrInterrupted
	}
}

// record returns the content of recordFile. Its first line tells it from lines that a user has saved
// under that name, and from another participant's record.
func record(list *List, own Line) string {
	text := fmt.Sprintf("%s has confirmed the code %s\n", own.name, list.code())
	for _, line := range list.lines() {
		text += line.String() + "\n"
	}
	return text
}

func loadRecord(file string, own Line) (*List, error) {
	text, err := textfile.ReadFile(file, maxInput)
	if err != nil {
		return nil, err
	}
	lines, _ := findLines(string(text))
	list, err := newList(lines)
	i := slices.IndexFunc(lines, func(l Line) bool { return l.key == own.key })
	if err != nil || i < 0 || string(text) != record(list, lines[i]) {
		return nil, refuse("%s is not what this command saved after a confirmation; if the file is your own, rename it", file)
	}
	if lines[i] != own {
		return nil, refuse("other flags were confirmed; repeat the command with those, which include %s. "+
			"To correct an address, run `tae-node cluster set-address` on every node, and edit the client's cluster.yaml", lines[i].flags())
	}
	return list, nil
}

// checkDir refuses a directory that has lost its key, or was set up in another way, as any of the later files shows.
func checkDir(dir, keyFile string, later ...string) error {
	has := func(name string) bool { return exists(filepath.Join(dir, name)) }
	if has(recordFile) && !has(keyFile) {
		return refuse("%s has %s, but no %s; restore the key as in docs/recovery.md, or rename %[2]s if that file is your own", dir, recordFile, keyFile)
	}
	if i := slices.IndexFunc(later, has); i >= 0 && !has(recordFile) {
		return refuse("%s has %s, but no %s, so it was restored or set up in another way; check it with `doctor`, or choose another --dir", dir, later[i], recordFile)
	}
	return nil
}

func exists(file string) bool {
	_, err := os.Lstat(file)
	return err == nil
}

func writeIfMissing(file string, write func(file string) error) error {
	if exists(file) {
		return nil
	}
	return write(file)
}
