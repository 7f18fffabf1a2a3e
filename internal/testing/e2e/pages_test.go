package e2e

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"
)

// A pageBlock is a fenced block of the manual that a reader acts on.
//
// An sh block is run. Its first line may name machines, as in "# on n1, n2", and NAME then
// stands for each of them. If it ends with "&", it is one command, which runs until the test ends.
// A block in another language is saved if its first line names a file, as in "# stores.yaml".
type pageBlock struct {
	machines []string // one empty name if the block names none
	file     string   // empty for commands
	text     string
	output   string // the text block that follows, with or without prose in between
}

var (
	fence       = regexp.MustCompile("(?ms)^( *)```(\\w*)\n(.*?)^ *```$")
	fileComment = regexp.MustCompile(`^# (\S+\.\w+)\n`)
)

// pageBlocks returns the blocks under a heading of a page in docs, such as "## Steps", up to
// the next heading of that level. It fails if there are none.
func pageBlocks(t *testing.T, page, heading string) []pageBlock {
	t.Helper()
	text, err := os.ReadFile(filepath.Join("../../../docs", page))
	orFatal(t, err)
	_, section, _ := strings.Cut(string(text), "\n"+heading+"\n")
	section, _, _ = strings.Cut(section, "\n## ")
	section, _, _ = strings.Cut(section, "\n"+strings.Fields(heading)[0]+" ")

	var blocks []pageBlock
	for _, match := range fence.FindAllStringSubmatch(section, -1) {
		indent, language := match[1], match[2]
		body := strings.ReplaceAll("\n"+match[3], "\n"+indent, "\n")[1:]
		block := pageBlock{machines: []string{""}, text: body}
		switch file := fileComment.FindStringSubmatch(body); {
		case language == "text" && len(blocks) > 0:
			blocks[len(blocks)-1].output += body
		case language == "sh":
			if rest, ok := strings.CutPrefix(body, "# on "); ok {
				machines, commands, _ := strings.Cut(rest, "\n")
				block.machines, block.text = strings.Split(machines, ", "), commands
			}
			blocks = append(blocks, block)
		case file != nil:
			block.file = file[1]
			blocks = append(blocks, block)
		}
	}
	if len(blocks) == 0 {
		t.Fatalf("%s has no blocks under %q", page, heading)
	}
	return blocks
}

// A pageReader follows a page with real processes. Each machine is a directory.
type pageReader struct {
	*testing.T
	ctx context.Context
	dir string
	env []string
	// replace has pairs of a text on the page and what stands for it here, such as a path.
	replace []string
	// prelude is run before each block, to define what stands for ssh or systemctl.
	prelude string
	// before, if set, does what the prose asks for before a block, such as waiting.
	before func(machine string, block pageBlock)
}

func newPageReader(t *testing.T) *pageReader {
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	t.Cleanup(cancel)
	dir := t.TempDir()
	path := bin + string(os.PathListSeparator) + os.Getenv("PATH")
	return &pageReader{T: t, ctx: ctx, dir: dir, env: []string{"PATH=" + path, "HOME=" + dir}}
}

// follow acts on each block, and checks that its machines together print what the page shows.
func (r *pageReader) follow(blocks ...pageBlock) {
	r.Helper()
	for _, block := range blocks {
		var printed string
		for _, machine := range block.machines {
			if r.before != nil {
				r.before(machine, block)
			}
			command, background := strings.CutSuffix(block.text, " &\n")
			switch {
			case block.file != "":
				r.save(machine, block.file, block.text)
			case background:
				r.start(machine, command)
			default:
				printed += r.run(machine, command)
			}
		}
		for line := range strings.Lines(r.localize("NAME", block.output)) {
			if !shownLine(line).MatchString(printed) {
				r.Errorf("%sdoes not print\n%sbut\n%s", block.text, line, printed)
			}
		}
	}
}

// shownLine matches a whole line of output. "..." stands for what differs from run to run, and
// the width of a gap does not matter.
func shownLine(line string) *regexp.Regexp {
	pattern := regexp.QuoteMeta(strings.Join(strings.Fields(line), " "))
	pattern = strings.NewReplacer(`\.\.\.`, `.*`, " ", `[ \t]+`).Replace(pattern)
	return regexp.MustCompile(`(?m)^[ \t]*` + pattern + `[ \t]*$`)
}

func (r *pageReader) localize(machine, text string) string {
	text = strings.NewReplacer(r.replace...).Replace(text)
	return strings.ReplaceAll(text, "NAME", machine)
}

// home returns the directory of a machine.
func (r *pageReader) home(machine string) string {
	dir := filepath.Join(r.dir, machine)
	orFatal(r.T, os.MkdirAll(dir, 0o700))
	return dir
}

// outsidePlace matches the hosts and system paths of the manual's examples.
var outsidePlace = regexp.MustCompile(`\bexample\.(org|com)|[\s"'=:]/(etc|var/(lib|backups|log)|run|srv|mnt|data)\b`)

// confine localizes a text, and fails if it still names a place outside the test's directories.
func (r *pageReader) confine(machine, text string) string {
	r.Helper()
	text = r.localize(machine, text)
	if place := outsidePlace.FindString(strings.ReplaceAll(text, os.TempDir()+"/", "")); place != "" {
		r.Fatalf("nothing stands for %q in:\n%s", place, text)
	}
	return text
}

func (r *pageReader) save(machine, file, text string) {
	r.Helper()
	orFatal(r.T, os.WriteFile(filepath.Join(r.home(machine), filepath.Base(file)), []byte(r.confine(machine, text)), 0o600))
}

func (r *pageReader) command(machine, script string) *exec.Cmd {
	r.Helper()
	cmd := exec.CommandContext(r.ctx, "sh", "-ec", r.prelude+"\n"+r.confine(machine, script))
	cmd.Dir, cmd.Env = r.home(machine), r.env
	cmd.WaitDelay = time.Second
	return cmd
}

// run returns both outputs of a script, which must succeed.
func (r *pageReader) run(machine, script string) string {
	r.Helper()
	out, err := r.command(machine, script).CombinedOutput()
	r.Logf("%s$ %s\n%s", machine, strings.TrimSpace(script), out)
	orFatal(r.T, err)
	return string(out)
}

// start runs one command until the test ends.
func (r *pageReader) start(machine, command string) {
	r.Helper()
	cmd := r.command(machine, "exec "+command)
	cmd.Stdout = r.Output()
	cmd.Stderr = cmd.Stdout
	orFatal(r.T, cmd.Start())
	r.Cleanup(func() { _ = cmd.Wait() })
}

// await repeats a script until it succeeds, wherever a person would wait.
func (r *pageReader) await(machine, script string) {
	r.Helper()
	for {
		out, err := r.command(machine, script).CombinedOutput()
		if err == nil {
			return
		}
		if r.ctx.Err() != nil {
			r.Fatalf("timed out waiting for %s\n%s", script, out)
		}
		time.Sleep(100 * time.Millisecond)
	}
}
