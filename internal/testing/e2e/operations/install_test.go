package operations

import (
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tae/tae/internal/cli/devcluster"
	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/internal/testing/e2e"
)

// The commands of docs/install.md work as written, with a directory for each machine. Only
// descriptors, recipients and encrypted backups travel between the machines. TestSystemdGuide also
// follows the steps that need packages, systemd and rclone.
func TestInstallGuide(t *testing.T) {
	t.Parallel()
	page, err := os.ReadFile("../../../../docs/install.md")
	if err != nil {
		t.Fatal(err)
	}
	_, rest, _ := strings.Cut(string(page), "\n## 2. Initialize each node\n")
	rest, _, _ = strings.Cut(rest, "\n## What the packages contain\n")
	install, rest, _ := strings.Cut(rest, "\n## Ship the backups\n")
	_, rest, _ = strings.Cut(rest, "\n## Confirm the backups\n")
	backups, check, _ := strings.Cut(rest, "\n## Check the installation\n")
	site := newInstallSite(t)

	counts, out := site.play(install)
	total := counts["n1"] + counts["n2"] + counts["n3"] + counts["n4"] + counts["app"]
	if total > 21 {
		t.Errorf("%d commands to the first decryption: %v", total, counts)
	}
	if !strings.HasSuffix(out, "my secret\n") {
		t.Fatalf("want the plaintext:\n%s", out)
	}
	for pattern, want := range map[string]int{`nodes hash \w{64}`: 5, `fingerprint \w{32}`: 3} {
		if found := regexp.MustCompile(pattern).FindAllString(out+site.notes.String(), -1); len(found) != want || len(slices.Compact(found)) != 1 {
			t.Errorf("want %d equal values of %s:\n%s%s", want, pattern, out, site.notes)
		}
	}
	site.play(backups)
	counts, out = site.play(check)
	if len(counts) != 5 {
		t.Errorf("checked machines: %v", counts)
	}
	if strings.Count(out, "warn ") != 4 || strings.Count(out, "on the node's own disk") != 4 {
		t.Errorf("want one warning from each node, about shipping:\n%s", out)
	}
}

// firstAccessFile returns the installation guide's access.yaml for a client's descriptor.
func firstAccessFile(t *testing.T, descriptor string) string {
	page := e2e.PageBlocks(t, "install.md", "## 6. Add an application")[1].Text
	return strings.Replace(page, "ed25519:...", regexp.MustCompile(`ed25519:\w+`).FindString(descriptor), 1)
}

type installSite struct {
	*testing.T
	ctx   context.Context
	dir   string
	ports map[string]int    // by node
	codes map[string]string // by node, as backup verify printed them
	notes *strings.Builder  // the standard error of the commands that have ended

	waiting []*exec.Cmd // the commands of a block that end only together
}

func newInstallSite(t *testing.T) *installSite {
	ports, release, err := devcluster.FreePorts(4)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(release)
	ctx, cancel := context.WithTimeout(t.Context(), 15*time.Minute)
	t.Cleanup(cancel)
	return &installSite{t, ctx, t.TempDir(), map[string]int{"n1": ports[0], "n2": ports[1], "n3": ports[2], "n4": ports[3]}, map[string]string{}, new(strings.Builder), nil}
}

// play runs the blocks of a text, and returns the number of commands for each machine.
func (s *installSite) play(text string) (counts map[string]int, out string) {
	counts = map[string]int{}
	for _, block := range regexp.MustCompile("(?s)```sh\n(.*?)\n```(?:\n+```text\n(.*?)```)?").FindAllStringSubmatch(text, -1) {
		var printed string
		earlier := s.notes.Len()
		lines := strings.Split(strings.ReplaceAll(block[1], "\\\n", ""), "\n")
		machines, ok := strings.CutPrefix(lines[0], "# on ")
		if !ok || strings.ContainsAny(strings.TrimSuffix(block[1], "> NAME.recipient"), ";&>") {
			s.Fatalf("a block names no machines, joins commands or writes a file by hand:\n%s", block[1])
		}
		for machine := range strings.SplitSeq(machines, ", ") {
			for _, line := range lines[1:] {
				counts[machine]++
				printed += s.step(machine, line)
			}
		}
		printed += s.awaitWaiting()
		for line := range strings.Lines(block[2]) {
			if !e2e.ShownLine(line).MatchString(printed + s.notes.String()[earlier:]) {
				s.Errorf("%s\ndoes not print\n%sbut\n%s", block[1], line, printed)
			}
		}
		out += printed
	}
	return counts, out
}

// step runs a line, and waits wherever a person would.
func (s *installSite) step(machine, line string) string {
	switch {
	case line == "systemctl enable --now tae-node":
		cmd := s.command(machine, "exec tae-node run --dir /var/lib/tae")
		cmd.Stderr = s.Output()
		if err := cmd.Start(); err != nil {
			s.Fatal(err)
		}
		s.Cleanup(func() { _ = cmd.Wait() })
		s.awaitStart(machine)
		return ""
	case strings.Contains(line, "keyset create"): // it waits for the other machines
		cmd := s.command(machine, "exec "+line)
		cmd.Stdout = new(strings.Builder)
		cmd.Stderr = cmd.Stdout
		if err := cmd.Start(); err != nil {
			s.Fatal(err)
		}
		s.waiting = append(s.waiting, cmd)
		return ""
	case strings.Contains(line, "access approve"):
		file := firstAccessFile(s.T, s.run("app", "cat shop.pub"))
		e2e.OrFatal(s.T, os.WriteFile(filepath.Join(s.dir, machine, "access.yaml"), []byte(file), 0o600))
		line += " --yes" // a person confirms on the terminal
	case strings.HasPrefix(line, "scp "):
		s.run(nodeOf(machine), "tae-node backup list --dir /var/lib/tae") // the node writes in the background
		line = strings.NewReplacer("scp", "cp", "root@NAME.example.org:", "../NAME/").Replace(line)
	case strings.Contains(line, ".recipient") && machine == nodeOf(machine):
		s.run(machine, "cp ../op*/NAME.recipient .")
	case strings.Contains(line, ".pub"):
		s.run(machine, `for f in ../*/*.pub; do [ -e "${f##*/}" ] || cp "$f" .; done`)
	}
	out := s.run(machine, line)
	if _, code, ok := strings.Cut(out, "tae-node backup confirm "); ok {
		s.codes[nodeOf(machine)] = strings.TrimSpace(code)
	}
	return out
}

// awaitWaiting returns the output of the waiting commands, which must succeed.
func (s *installSite) awaitWaiting() (out string) {
	for _, cmd := range s.waiting {
		if err := cmd.Wait(); err != nil {
			s.Fatalf("%v: %v\n%s", cmd.Args, err, cmd.Stdout)
		}
		out += fmt.Sprint(cmd.Stdout)
	}
	s.waiting = nil
	return out
}

// nodeOf returns the node of an operator's machine, or the machine itself.
func nodeOf(machine string) string { return strings.Replace(machine, "op", "n", 1) }

func (s *installSite) command(machine, line string) *exec.Cmd {
	line = strings.NewReplacer("NAME.example.org:7700", fmt.Sprint("127.0.0.1:", s.ports[machine]), "PRIVATE_IP:9770", "127.0.0.1:0", "NAME", nodeOf(machine),
		"CODE", s.codes[machine], "/var/lib/tae", "node", "/var/backups/tae", "backups", "/etc/tae", "etc").Replace(line)
	if strings.Contains(line, "example.") || strings.Contains(line, " /") {
		s.Fatalf("the command would leave its machine: %s", line)
	}
	cmd := exec.CommandContext(s.ctx, "sh", "-c", line)
	cmd.Dir, cmd.Env = filepath.Join(s.dir, machine), []string{"PATH=" + e2e.Bin + string(os.PathListSeparator) + os.Getenv("PATH")}
	if err := os.MkdirAll(cmd.Dir, 0o700); err != nil {
		s.Fatal(err)
	}
	return cmd
}

func (s *installSite) run(machine, line string) string {
	cmd := s.command(machine, line)
	cmd.Stderr = io.MultiWriter(s.Output(), s.notes)
	out, err := cmd.Output()
	if err != nil {
		s.Fatalf("%s: %s: %v\n%s", machine, line, err, out)
	}
	return string(out)
}

func (s *installSite) awaitStart(node string) {
	for ; s.ctx.Err() == nil; time.Sleep(20 * time.Millisecond) {
		if _, err := admin.Status(s.ctx, filepath.Join(s.dir, node, "node")); err == nil {
			return
		}
	}
	s.Fatalf("timed out waiting for %s", node)
}
