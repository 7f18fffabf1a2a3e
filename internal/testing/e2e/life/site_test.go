//go:build system

package life

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/base/loopback"
	"github.com/tae/tae/internal/cli/exit"
	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/internal/testing/e2e"
)

// A life is a cluster of real processes, and its model. Each machine is a directory.
type life struct {
	*e2e.PageReader
	*model
	processes map[string]*exec.Cmd // the nodes that run
	ops       map[string]string    // by node, the address of its probes
	serial    int                  // of the access file
	ids       map[string]string    // of the keysets, by their words
	kill      func()               // ends all processes
	advised   time.Time            // when the last remedy was followed
	// random makes the choices within a step. It depends only on the steps so far.
	random *rand.Rand

	outdatedWaits []outdatedWait
	// ending has the epochs whose unattended wait has passed on some node, or that an eviction ends.
	ending map[epochByID]bool

	// The nodes may have too few witnesses after a resize, or t lost records.
	everResized bool
	lostRecords int

	ordered map[string]time.Time // by keyset, when its deletion was last ordered
	upset   bool                 // a step may have upset an order, and the doctors have not been heard since
	// metFollower is set once a step has begun while a node waited to erase what others had.
	metFollower bool

	// These run beside the steps.
	background sync.WaitGroup
	monitor    *monitor
	probes     map[string]func() // by node, what stops its probe
	app        *application
	failEvery  int // for the application
	registrar  *client.Client
	walkIns    walkIns
}

// standIns are for the programs that reach other machines. The test itself starts the nodes.
const standIns = `systemctl() { :; }
rclone() { rm -rf "$3"; cp -R offsite "$3"; }
scp() { rm -rf "$3"; cp -R "../$(echo "${2#root@}" | tr : /)" "$3"; }
ssh() (cd "../${1#root@}"; shift; for word; do test "$word" != / || exit 1; done; "$@")`

// newLife keeps its machines, with the nodes' logs, if the test fails.
func newLife(t *testing.T) *life {
	l := &life{PageReader: e2e.NewPageReader(t), model: newModel(), processes: map[string]*exec.Cmd{}, ops: map[string]string{}}
	l.ids, l.probes, l.monitor = map[string]string{}, map[string]func(){}, &monitor{record: l.record}
	l.ordered = map[string]time.Time{}
	l.ending = map[epochByID]bool{}
	dir, err := os.MkdirTemp("", "tae-life-") // short enough for sockets
	e2e.OrFatal(t, err)
	ctx, cancel := context.WithCancel(context.Background()) // each wait has its own deadline
	l.Dir, l.Ctx, l.Prelude = dir, ctx, standIns
	l.Env = append(l.Env, "TAE_CONFIG=client.yaml", "GOMAXPROCS=1", "GOGC=400") // many small processes share the processors
	l.Replace = []string{
		"/var/lib/tae", "node", "/var/backups/tae", "backups", "/etc/tae/passphrase", "passphrase", ".example.org", "",
	}
	for _, asks := range []string{"backup send ", "backup purge ", "keyset acknowledge ", "keyset accept --all ", "--now ", "access approve "} { // a person confirms on the terminal
		l.Replace = append(l.Replace, asks, asks+"--yes ")
	}
	l.kill = func() {
		cancel()
		l.background.Wait()
		for _, process := range l.processes {
			_ = process.Wait() // it was killed
		}
		clear(l.processes)
	}
	t.Cleanup(func() {
		l.kill()
		if t.Failed() {
			t.Logf("%[1]s/transcript has every command with its output, and %[1]s/NODE/log what a node has logged", dir)
			return
		}
		os.RemoveAll(dir)
	})
	return l
}

// page returns the only block under a heading that has a text. Each pair of words is one on the
// page, and what stands for it.
func (l *life) page(page, heading, text string, pairs ...string) string {
	l.Helper()
	return strings.NewReplacer(pairs...).Replace(e2e.BlockWith(l.T, e2e.PageBlocks(l.T, page, heading), text).Text)
}

// A job is a script that was started on a machine.
type job struct {
	done     chan struct{}
	stdout   []byte
	stderr   []byte
	exitCode int
	err      error // with the script and its output
}

func (j *job) wait() *job {
	<-j.done
	return j
}

func (j *job) finished() bool {
	select {
	case <-j.done:
		return true
	default:
		return false
	}
}

// begin starts a script, and kills it if it outlasts all patience.
func (l *life) begin(machine, script string) *job {
	script = strings.TrimSpace(script)
	command := script
	if strings.HasPrefix(script, "tae-") && !strings.ContainsAny(script, "\n|&") {
		command = "exec " + script // so that the kill reaches it
	}
	var stdout, stderr bytes.Buffer
	cmd := l.Command(machine, command)
	cmd.Stdout, cmd.Stderr = &stdout, &stderr
	cmd.WaitDelay = 20 * time.Second // a busy machine can take seconds to copy the output
	e2e.OrFatal(l.T, cmd.Start())
	began := time.Now()
	limit := time.AfterFunc(*patience, func() { _ = cmd.Process.Kill() })
	j := &job{done: make(chan struct{})}
	go func() {
		defer close(j.done)
		err := cmd.Wait()
		limit.Stop()
		j.stdout, j.stderr, j.exitCode = stdout.Bytes(), stderr.Bytes(), cmd.ProcessState.ExitCode()
		transcript := fmt.Sprintf("%s$ %s\n%s%s", machine, script, &stdout, &stderr)
		if err != nil {
			j.err = fmt.Errorf("%s%w", transcript, err)
		}
		l.record(fmt.Sprintf("%s, %v, exit code %d: %s", began.Format(clock), time.Since(began).Round(time.Millisecond), j.exitCode, transcript))
	}()
	return j
}

var errorPrefix = regexp.MustCompile(`(?m)^tae-(node|client): `)

// failedKeysets returns the lines with which a command that has exited with 20 reports its failures.
func (j *job) failedKeysets() []string {
	parts := errorPrefix.Split(string(j.stderr), -1)
	lines := strings.Split(strings.TrimSpace(parts[len(parts)-1]), "\n")
	if len(lines) > 1 && strings.HasSuffix(lines[0], ":") { // a heading
		return lines[1:]
	}
	return lines
}

// failedOnly reports whether a command has exited with 20, and each of its failures has one of some texts.
func (j *job) failedOnly(texts ...string) bool {
	isUnexpected := func(line string) bool {
		return !slices.ContainsFunc(texts, func(text string) bool { return strings.Contains(line, text) })
	}
	return j.exitCode == exit.Partial && !slices.ContainsFunc(j.failedKeysets(), isUnexpected)
}

// clock is the format of times in the transcript.
const clock = "15:04:05.000"

// record appends to the file transcript, which has every command with its output. It is safe for
// concurrent use.
func (l *life) record(text string) {
	if l.Ctx.Err() != nil {
		return // the end of the life makes everything fail
	}
	f, err := os.OpenFile(filepath.Join(l.Dir, "transcript"), os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o600)
	if err != nil {
		return // the life is over
	}
	defer f.Close()
	_, _ = f.WriteString(text)
}

func (l *life) try(machine, script string) *job { return l.begin(machine, script).wait() }

// run returns the standard output of a script, which must succeed.
func (l *life) run(machine, script string) string {
	j := l.try(machine, script)
	l.require(commandsWork, j.err)
	return string(j.stdout)
}

// together runs a script on several machines at once, and returns how each ended.
func (l *life) together(machines []string, script string) []*job {
	return l.each(machines, func(string) string { return script })
}

// each is together with a script for each machine.
func (l *life) each(machines []string, script func(machine string) string) (jobs []*job) {
	for _, machine := range machines {
		jobs = append(jobs, l.begin(machine, script(machine)))
	}
	for _, j := range jobs {
		j.wait()
	}
	return jobs
}

// runAll is together for a script that must succeed.
func (l *life) runAll(machines []string, script string) []*job {
	jobs := l.together(machines, script)
	l.require(commandsWork, failures(jobs))
	return jobs
}

func failures(jobs []*job) (err error) {
	for _, j := range jobs {
		err = errors.Join(err, j.err)
	}
	return err
}

// insist repeats a script until it succeeds, wherever a person would wait and try again.
func (l *life) insist(i invariant, machine, script string) {
	l.await(i, func() error { return l.try(machine, script).err })
}

func (l *life) freeAddress() string {
	ports, release, err := loopback.FreePorts(1)
	e2e.OrFatal(l.T, err)
	l.Cleanup(release)
	return fmt.Sprint("127.0.0.1:", ports[0])
}

// startNodes returns once the nodes take commands.
func (l *life) startNodes(nodes ...string) {
	for _, node := range nodes {
		// This stands for the shipping of its backups.
		l.run(node, "mkdir -p -m 700 backups; date +%s > backups/shipped")
		cmd := l.Command(node, "exec tae-node run --dir node 2>>log")
		e2e.OrFatal(l.T, cmd.Start())
		l.processes[node] = cmd
		l.probes[node] = l.watchProbe(node)
	}
	for _, node := range nodes {
		l.await(commandsWork, func() error {
			_, err := l.status(node)
			return err
		})
	}
}

// stopNode does nothing if the node is stopped.
func (l *life) stopNode(node string) {
	if process := l.processes[node]; process != nil {
		l.probes[node]()
		l.monitor.open(nodeIsDown, signUpClient)
		l.record(fmt.Sprintf("%s: %s stops\n", time.Now().Format(clock), node))
		_ = process.Process.Signal(syscall.SIGTERM) // Wait tells if it has crashed
		delete(l.processes, node)
		if err := process.Wait(); err != nil {
			l.require(commandsWork, fmt.Errorf("%s has not stopped in order, see its log: %w", node, err))
		}
	}
}

func (l *life) status(node string) (*admin.NodeStatus, error) {
	ctx, cancel := context.WithTimeout(l.Ctx, *patience)
	defer cancel()
	return admin.ArchiveStatus(ctx, l.directory(node))
}

func (l *life) directory(node string) string { return filepath.Join(l.Home(node), "node") }

// everyEpoch returns what a check finds wrong with the entries of some nodes.
func (l *life) everyEpoch(nodes []string, check func(node string, k admin.KeysetInfo) error) error {
	var wrong []error
	for _, node := range nodes {
		status, err := l.status(node)
		if err != nil {
			return err
		}
		for _, k := range status.Keysets {
			if err := check(node, k); err != nil {
				wrong = append(wrong, fmt.Errorf("%s, epoch %d of %s, %s: %w", node, k.Epoch, k.Name, k.State, err))
			}
		}
	}
	return errors.Join(wrong...)
}
