//go:build system

package operations

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/tae/tae/internal/base/loopback"
	"github.com/tae/tae/internal/testing/e2e"
	"github.com/tae/tae/internal/testing/workspace"
)

var (
	setupLine = regexp.MustCompile(`\S+: tae-setup-1-\w+-0`)
	setupCode = regexp.MustCompile(`code:(( \w{4}){12})`)
)

// A terminal runs a command on a pseudo-terminal.
type terminal struct {
	*testing.T
	cmd    *exec.Cmd
	master *os.File
	screen string
}

func startTerminal(t *testing.T, cmd *exec.Cmd) *terminal {
	fd, err := unix.Open("/dev/ptmx", unix.O_RDWR|unix.O_NOCTTY|unix.O_CLOEXEC|unix.O_NONBLOCK, 0)
	e2e.OrFatal(t, err)
	master := os.NewFile(uintptr(fd), "terminal")
	t.Cleanup(func() { _ = master.Close() })
	e2e.OrFatal(t, unix.IoctlSetPointerInt(fd, unix.TIOCSPTLCK, 0))
	number, err := unix.IoctlGetUint32(fd, unix.TIOCGPTN)
	e2e.OrFatal(t, err)
	device, err := os.OpenFile(fmt.Sprint("/dev/pts/", number), os.O_RDWR|unix.O_NOCTTY, 0)
	e2e.OrFatal(t, err)
	defer device.Close()
	cmd.Stdin, cmd.Stdout, cmd.Stderr = device, device, device
	e2e.OrFatal(t, cmd.Start())
	t.Cleanup(func() { _ = cmd.Wait() })
	return &terminal{T: t, cmd: cmd, master: master}
}

// await returns the screen once it shows a text.
func (p *terminal) await(text string) string {
	p.Helper()
	e2e.OrFatal(p.T, p.master.SetReadDeadline(time.Now().Add(3*time.Minute)))
	for buf := make([]byte, 4096); !strings.Contains(p.screen, text); {
		n, err := p.master.Read(buf)
		p.screen += strings.ReplaceAll(string(buf[:n]), "\r", "")
		if err != nil {
			p.Fatalf("%v: %v before %q:\n%s", p.cmd.Args, err, text, p.screen)
		}
	}
	return p.screen
}

func (p *terminal) answer(prompt, text string) {
	p.Helper()
	p.await(prompt)
	_, err := p.master.WriteString(text)
	e2e.OrFatal(p.T, err)
}

// confirmTogether pastes a mail with everybody's lines, wrapped and quoted, and enters the first one's code.
func confirmTogether(all []*terminal) {
	mail := "On Monday, 10 May, you wrote:\n"
	for _, p := range all {
		mail += "> > " + regexp.MustCompile(`.{68}`).ReplaceAllString(setupLine.FindString(p.await("Ctrl-D")), "$0\n> > ") + "\n>\n"
	}
	for _, p := range all {
		p.answer("Ctrl-D", mail+"-- \nRegards\n\x04")
	}
	code := setupCode.FindStringSubmatch(all[0].await("that you heard"))[1]
	for _, p := range all {
		p.answer("that you heard", "yes\n")
		p.answer("not the whole code", code+"\n")
	}
}

// awaitSetup waits for the success of the nodes and of the client, which is the last.
func awaitSetup(all []*terminal) {
	for i, p := range all {
		last := "remains to do.\n"
		if i == len(all)-1 {
			last = "TAE_CONFIG.\n"
		}
		p.Log(p.await(last))
		if err := p.cmd.Wait(); err != nil || strings.Contains(p.screen, "warning") {
			p.Errorf("got %v, want neither an error nor a warning", err)
		}
	}
}

// The main path of docs/install.md works as written. It takes several seconds, as it installs real nodes.
func TestSetupGuide(t *testing.T) {
	t.Parallel()
	for nodes, c := range map[int]struct{ flags, suite string }{4: {"", "tae1"}, 3: {" --nodes 3", "tae3"}} {
		t.Run(fmt.Sprint(nodes), func(t *testing.T) {
			t.Parallel()
			s := newInstallSite(t)
			s.nodes = nodes
			blocks := e2e.PageBlocks(t, "install.md", "## 2. Set up the cluster")
			var all []*terminal
			for i, node := range blocks[1].Machines[:nodes] {
				s.run(blocks[0].Machines[i], blocks[0].Text+"mkdir ../NAME; cp NAME.recipient ../NAME")
				all = append(all, startTerminal(t, s.command(node, "exec "+strings.TrimSpace(blocks[1].Text)+c.flags)))
			}
			all = append(all, startTerminal(t, s.command("app", "exec "+blocks[2].Text)))
			confirmTogether(all)
			for i, node := range blocks[1].Machines[:nodes] {
				all[i].await("tae-node run --dir")
				s.step(node, "systemctl enable --now tae-node")
			}
			awaitSetup(all)
			all[0].await(fmt.Sprintf("%s, any 2 of %d", c.suite, nodes))
			for line := range strings.Lines(regexp.MustCompile(`n\d.example.org:7700`).ReplaceAllString(blocks[2].Output, "...")) {
				if nodes == 4 && !e2e.ShownLine(line).MatchString(all[0].screen) {
					t.Errorf("n1 does not print %s", line)
				}
			}
			s.finish()
			s.play(s.section("## Add further applications"))
			if file := s.run("n1", "cat access.yaml"); !strings.Contains(file, "shop:") {
				t.Errorf("the access file is\n%s", file)
			}
		})
	}
}

// A setupSite runs the commands as a script would. The client is called app.
type setupSite struct {
	*e2e.PageReader
	commands map[string]string // by machine
}

func (s setupSite) expect(machine, suffix string, code int, want string) string {
	s.Helper()
	cmd := s.Command(machine, "exec "+s.commands[machine]+suffix)
	out, _ := cmd.CombinedOutput()
	if cmd.ProcessState.ExitCode() != code || !strings.Contains(string(out), want) {
		s.Errorf("%v: %v, want exit code %d and %q:\n%s", cmd.Args, cmd.ProcessState, code, want, out)
	}
	return string(out)
}

// killAt kills a machine's command as soon as a file exists. It may have got further by then.
func (s setupSite) killAt(machine, suffix, pattern string) {
	cmd := s.Command(machine, "exec "+s.commands[machine]+suffix)
	cmd.Stderr = s.Output()
	e2e.OrFatal(s.T, cmd.Start())
	for deadline := time.Now().Add(time.Minute); ; time.Sleep(100 * time.Microsecond) {
		if found, _ := filepath.Glob(filepath.Join(cmd.Dir, pattern)); len(found) > 0 {
			break
		} else if time.Now().After(deadline) {
			s.Fatalf("%s does not write %s", machine, pattern)
		}
	}
	_ = cmd.Process.Kill()
	_ = cmd.Wait()
}

// It takes several seconds, as it installs real nodes.
func TestSetupRepeats(t *testing.T) {
	t.Parallel()
	s := setupSite{e2e.NewPageReader(t), map[string]string{"app": "tae-client setup --name app --keyset orders"}}
	s.Dir = workspace.ShortDir(t)
	ports, release, err := loopback.FreePorts(5)
	e2e.OrFatal(t, err)
	t.Cleanup(release)
	unused := ports[4]
	otherAddress := fmt.Sprint(" --addr 127.0.0.1:", unused)
	for i, node := range e2e.FourNodes {
		s.Shell(node, "tae-node backup keygen -o key > recipient")
		s.commands[node] = fmt.Sprint("tae-node setup --dir node --passphrase-file pass --backup-dir backups --name NAME --backup-recipient recipient --addr 127.0.0.1:", ports[i])
	}
	s.expect("n1", " --threshold 4", 2, "majority")
	s.expect("n1", " --backup-recipient key", 2, "private key")
	s.Shell("n1", "test ! -e node; test ! -e pass")

	lines := ""
	for machine, file := range map[string]string{"n1": "pass", "n2": "node/seal.tae", "n3": "node/node.yaml", "n4": "node/node.key", "app": "client.key"} {
		s.killAt(machine, "", file)
		lines += setupLine.FindString(s.expect(machine, "", 10, "repeat the command")) + "\n"
	}
	s.Save("", "lines", lines)
	s.expect("n1", otherAddress+" < ../lines", 4, "two different lines for n1")
	s.expect("n1", " --threshold 3", 10, "lines are missing")
	s.Shell("n1", "grep -q 'access_approvals: 3' node/node.yaml") // the next repeat changes it back
	code := setupCode.FindStringSubmatch(s.expect("n1", " < ../lines", 10, "nothing was confirmed"))[1]
	s.expect("n1", " --code '"+code[:20]+"' < ../lines", 12, "not the whole code")
	s.Shell("n1", "test ! -e node/setup.txt; test ! -e node/cluster.yaml")

	confirm := " --code '" + code + "' < ../lines"
	for machine, file := range map[string]string{"n1": "node/setup.txt", "n2": "node/cluster.yaml", "n3": "node/setup.txt", "n4": "node/cluster.yaml", "app": "setup.txt"} {
		s.killAt(machine, confirm, file)
		s.expect(machine, " --wait 0s", 10, "timed out waiting for the")
	}
	s.expect("n1", otherAddress, 4, "set-address")
	s.expect("n1", " --threshold 3", 4, "access_approvals: found 2, wanted 3")
	for _, node := range e2e.FourNodes[:3] {
		s.Start(node, "tae-node run --dir node")
		s.Await(node, "tae-node keyset list --dir node")
	}
	s.expect("n2", " --wait 0s", 10, "waiting for n1 to propose")
	s.killAt("n1", "", "node/keysets/*")
	s.Start("n4", "tae-node run --dir node")
	var all sync.WaitGroup
	for machine := range s.commands {
		all.Go(func() { s.expect(machine, " --wait 2m", 0, "keyset orders") })
	}
	all.Wait()

	t.Log("the client notices one wrong address, unless the other nodes may correct it")
	s.Shell("app", "sed -i /^follow:/d client.yaml; echo follow: false >> client.yaml")
	s.Shell("app", fmt.Sprintf("cp cluster.yaml right; sed -i s,tcp/%d,tcp/%d, cluster.yaml", ports[0], unused))
	s.expect("app", " --wait 0s", 10, "\n  n1: ")
	s.Shell("app", "mv right cluster.yaml")

	t.Log("a repeat brings back no revoked right")
	s.Shell("n1", "tae-node access export --dir node | sed 's/serial: 1/serial: 2/; /decrypt/d' > ../access.yaml")
	for _, node := range e2e.FourNodes[:2] {
		s.Shell(node, "tae-node access approve ../access.yaml --yes --dir node")
	}
	for _, node := range e2e.FourNodes {
		s.expect(node, "", 0, "is active")
	}
	s.Await("n1", "tae-node access status --expect ../access.yaml --dir node")
	s.expect("app", "", 11, "denied")

	s.Shell("n1", "tae-node keyset disable orders --dir node")
	s.expect("n1", "", 4, "is disabled on this node")
}
