package e2e

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"
)

// A PageBlock is a fenced block of the manual that a reader acts on.
//
// An sh block is run. Its first line may name machines, as in "# on n1, n2", and NAME then
// stands for each of them. If it ends with "&", it is one command, which runs until the test ends.
// A block in another language is saved if its first line names a file, as in "# stores.yaml".
// One that begins with "# in access.yaml" changes that file; see PageReader.EditAccess.
type PageBlock struct {
	Machines []string // one empty name if the block names none
	File     string   // empty for commands
	Access   bool     // it is a change to the access file
	Text     string
	Output   string // the text block that follows, with or without prose in between
}

var (
	fence       = regexp.MustCompile("(?ms)^( *)```(\\w*)\n(.*?)^ *```$")
	fileComment = regexp.MustCompile(`^# (\S+\.\w+)\n`)
)

// PageBlocks returns the blocks under a heading of a page in docs, such as "## Steps", up to
// the next heading of that level. It fails if there are none.
func PageBlocks(t *testing.T, page, heading string) []PageBlock {
	t.Helper()
	text, err := os.ReadFile(filepath.Join("../../../../docs", page))
	OrFatal(t, err)
	_, section, _ := strings.Cut(string(text), "\n"+heading+"\n")
	section, _, _ = strings.Cut(section, "\n## ")
	section, _, _ = strings.Cut(section, "\n"+strings.Fields(heading)[0]+" ")

	var blocks []PageBlock
	for _, match := range fence.FindAllStringSubmatch(section, -1) {
		indent, language := match[1], match[2]
		body := strings.ReplaceAll("\n"+match[3], "\n"+indent, "\n")[1:]
		block := PageBlock{Machines: []string{""}, Text: body}
		switch file := fileComment.FindStringSubmatch(body); {
		case language == "text" && len(blocks) > 0:
			blocks[len(blocks)-1].Output += body
		case language == "sh":
			if rest, ok := strings.CutPrefix(body, "# on "); ok {
				machines, commands, _ := strings.Cut(rest, "\n")
				block.Machines, block.Text = strings.Split(machines, ", "), commands
			}
			blocks = append(blocks, block)
		case strings.HasPrefix(body, "# in access.yaml\n"):
			block.Access = true
			blocks = append(blocks, block)
		case file != nil:
			block.File = file[1]
			blocks = append(blocks, block)
		}
	}
	if len(blocks) == 0 {
		t.Fatalf("%s has no blocks under %q", page, heading)
	}
	return blocks
}

// BlockWith returns the block that contains a command, or a part of one. It fails unless exactly one does.
func BlockWith(t testing.TB, blocks []PageBlock, command string) PageBlock {
	t.Helper()
	found := slices.DeleteFunc(slices.Clone(blocks), func(b PageBlock) bool { return !strings.Contains(b.Text, command) })
	if len(found) != 1 {
		t.Fatalf("got %d blocks with %q, want 1, among %+v", len(found), command, blocks)
	}
	return found[0]
}

// A PageReader follows a page with real processes. Each machine is a directory.
type PageReader struct {
	*testing.T
	Ctx context.Context
	Dir string
	Env []string
	// Replace has pairs of a text on the page and what stands for it here, such as a path.
	Replace []string
	// Prelude is run before each block, to define what stands for ssh or systemctl.
	Prelude string
	// Before, if set, does what the prose asks for before a block, such as waiting.
	Before func(machine string, block PageBlock)
	// Absent, if set, is the one of the OrdersNodes that a cluster of three lacks.
	Absent string
}

// Members returns the OrdersNodes that exist.
func (r *PageReader) Members() []string {
	return slices.DeleteFunc(slices.Clone(OrdersNodes), func(node string) bool { return node == r.Absent })
}

// Blocks is PageBlocks, without the Absent node and its operator, and with the output that three nodes give.
func (r *PageReader) Blocks(page, heading string) []PageBlock {
	r.Helper()
	blocks := PageBlocks(r.T, page, heading)
	if r.Absent == "" {
		return blocks
	}
	mention := regexp.MustCompile(`,` + r.Absent + `| ` + r.Absent + `(\.pub|/audit)|` + r.Absent + `, `)
	for i := range blocks {
		b := &blocks[i]
		b.Machines = slices.DeleteFunc(b.Machines, func(m string) bool { return strings.Replace(m, "op", "n", 1) == r.Absent })
		b.Text = mention.ReplaceAllString(b.Text, "")
		b.Output = strings.NewReplacer("tae1", "tae3", "4 of 4", "3 of 3", "of 4", "of 3", "4 nodes", "3 nodes").Replace(mention.ReplaceAllString(b.Output, ""))
	}
	return blocks
}

func NewPageReader(t *testing.T) *PageReader {
	ctx, cancel := context.WithTimeout(t.Context(), 15*time.Minute) // for a whole page on a loaded machine
	t.Cleanup(cancel)
	dir := t.TempDir()
	path := Bin + string(os.PathListSeparator) + os.Getenv("PATH")
	return &PageReader{T: t, Ctx: ctx, Dir: dir, Env: []string{"PATH=" + path, "HOME=" + dir}}
}

// Follow acts on each block, and checks that its machines together print what the page shows.
func (r *PageReader) Follow(blocks ...PageBlock) {
	r.Helper()
	for _, block := range blocks {
		var printed string
		for _, machine := range block.Machines {
			if r.Before != nil {
				r.Before(machine, block)
			}
			command, background := strings.CutSuffix(block.Text, " &\n")
			switch {
			case block.Access:
				r.Approve(block.Text)
			case block.File != "":
				r.Save(machine, block.File, block.Text)
			case background:
				r.Start(machine, command)
			default:
				printed += r.Shell(machine, command)
			}
		}
		for line := range strings.Lines(r.Localize("NAME", block.Output)) {
			if !ShownLine(line).MatchString(printed) {
				r.Errorf("%sdoes not print\n%sbut\n%s", block.Text, line, printed)
			}
		}
	}
}

// ShownLine matches a whole line of output. "..." stands for what differs from run to run, and
// the width of a gap does not matter.
func ShownLine(line string) *regexp.Regexp {
	pattern := regexp.QuoteMeta(strings.Join(strings.Fields(line), " "))
	pattern = strings.NewReplacer(`\.\.\.`, `.*`, " ", `[ \t]+`).Replace(pattern)
	return regexp.MustCompile(`(?m)^[ \t]*` + pattern + `[ \t]*$`)
}

// WithDefaultPaths spells out the system paths that a page's `tae-node setup` or `backup receive` implies, so that a test replaces them too.
func WithDefaultPaths(text string) string {
	const paths = " --dir /var/lib/tae --passphrase-file /etc/tae/passphrase --backup-dir /var/backups/tae"
	return strings.NewReplacer("tae-node setup --name", "tae-node setup"+paths+" --name", "tae-node backup receive", "tae-node backup receive"+paths).Replace(text)
}

func (r *PageReader) Localize(machine, text string) string {
	text = strings.NewReplacer(r.Replace...).Replace(WithDefaultPaths(text))
	return strings.ReplaceAll(text, "NAME", machine)
}

// Home returns the directory of a machine.
func (r *PageReader) Home(machine string) string {
	dir := filepath.Join(r.Dir, machine)
	OrFatal(r.T, os.MkdirAll(dir, 0o700))
	return dir
}

// outsidePlace matches the hosts and system paths of the manual's examples.
var outsidePlace = regexp.MustCompile(`\bexample\.(org|com)|[\s"'=:]/(etc|var/(lib|backups|log)|run|srv|mnt|data)\b`)

// confine localizes a text, and fails if it still names a place outside the test's directories.
func (r *PageReader) confine(machine, text string) string {
	r.Helper()
	text = r.Localize(machine, text)
	if place := outsidePlace.FindString(strings.ReplaceAll(text, os.TempDir()+"/", "")); place != "" {
		r.Fatalf("nothing stands for %q in:\n%s", place, text)
	}
	return text
}

func (r *PageReader) Save(machine, file, text string) {
	r.Helper()
	OrFatal(r.T, os.WriteFile(filepath.Join(r.Home(machine), filepath.Base(file)), []byte(r.confine(machine, text)), 0o600))
}

func (r *PageReader) Command(machine, script string) *exec.Cmd {
	r.Helper()
	cmd := exec.CommandContext(r.Ctx, "sh", "-ec", r.Prelude+"\n"+r.confine(machine, script))
	cmd.Dir, cmd.Env = r.Home(machine), r.Env
	cmd.WaitDelay = time.Second
	return cmd
}

// Shell returns both outputs of a script, which must succeed.
func (r *PageReader) Shell(machine, script string) string {
	r.Helper()
	out, err := r.Command(machine, script).CombinedOutput()
	r.Logf("%s$ %s\n%s", machine, strings.TrimSpace(script), out)
	OrFatal(r.T, err)
	return string(out)
}

// Start runs one command until the test ends.
func (r *PageReader) Start(machine, command string) {
	r.Helper()
	cmd := r.Command(machine, "exec "+command)
	cmd.Stdout = r.Output()
	cmd.Stderr = cmd.Stdout
	OrFatal(r.T, cmd.Start())
	r.Cleanup(func() { _ = cmd.Wait() })
}

// Await repeats a script until it succeeds, wherever a person would wait.
func (r *PageReader) Await(machine, script string) {
	r.Helper()
	for {
		out, err := r.Command(machine, script).CombinedOutput()
		if err == nil {
			return
		}
		if r.Ctx.Err() != nil {
			r.Fatalf("timed out waiting for %s\n%s", script, out)
		}
		time.Sleep(100 * time.Millisecond)
	}
}
