//go:build system

package operations

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/base/loopback"
	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/internal/testing/e2e"
)

// An incident is a site with a rotator, and the steps of "A node is stolen".
type incident struct {
	operatedSite
	block, replace, accept, rotate, destroy, status, shorten, setAddress e2e.PageBlock
}

var invoices = []string{"invoices/old.tae", "invoices/order.tae"}

// newIncident returns a site with an invoice in each of two epochs, and with confirmed backups.
func newIncident(t *testing.T) *incident {
	s := newIncidentSite(t, "")
	s.secondEpoch()
	s.Shell("shop", "mkdir invoices; mv old.tae order.tae invoices")
	return s
}

func newIncidentSite(t *testing.T, absent string) *incident {
	site := newOperatedSite(t, absent)
	steps := site.evictionSteps("incidents.md", "## A node is stolen")
	step := func(command string) e2e.PageBlock { return e2e.BlockWith(t, steps, command) }
	s := &incident{operatedSite: site, block: step("cluster block"), replace: step("cluster replace"), accept: step("keyset accept"),
		rotate: step("rotate --stores"), destroy: step("--after 7d --dir"), status: step("cluster exposure"),
		shorten: step("--after 1d --now"), setAddress: step("cluster set-address")}
	ports, release, err := loopback.FreePorts(2)
	e2e.OrFatal(t, err)
	t.Cleanup(release)
	s.substitute("n3.example.net:7700", fmt.Sprint("127.0.0.1:", ports[0]))
	s.substitute("n6.example.org:7700", fmt.Sprint("127.0.0.1:", ports[1]))
	s.substitute("/var/invoices", "invoices")
	s.substitute("--after 1d", "--after 1s")
	s.addClient("rotator", "orders: {rotate: true}")
	s.Save("rotator", "stores.yaml", "version: 1\nkeyset: orders\nstores:\n  - {name: invoices, path: ../shop/invoices, writers: [shop]}\n")
	return s
}

// startSpare prepares a node as the manual does n5, and blocks the stolen ones there.
func (s *incident) startSpare(name string, stolen ...string) {
	s.Helper()
	s.Shell(name, "cp ../n1/node/cluster.yaml ../n1/node/policy.yaml .; tae-node backup keygen -o backup.key > NAME.recipient")
	for _, block := range s.spareSteps() {
		s.Shell(name, strings.ReplaceAll(block.Text, "n5", name))
	}
	s.restart(name)
	for _, node := range stolen {
		s.Shell(name, "tae-node cluster block "+node+" --dir node")
	}
	s.Shell(name, "for n in ../n?; do test $n = ../NAME || cp NAME.pub $n; done")
	s.confirmBackups(name, "backup.key")
}

func (s *incident) confirmBackups(node, key string) {
	s.Helper()
	s.Await(node, `tae-node backup confirm --dir node "$(tae-node backup verify backups --identity `+key+` | sed -n 's/.*backup confirm //p')"`)
}

// restoreThird makes n3, which is stopped, anew from a copy of its backups, and returns what the command printed.
func (s *incident) restoreThird(copy, flags string) string {
	s.Helper()
	out := s.Shell("n3", "rm -r node passphrase; mv "+copy+" fetched; rm -rf backups\n"+
		"tae-node backup restore fetched --identity ../op3/n3-backup.key --node-key n3.pub --dir node --new-passphrase-file passphrase --backup-dir backups "+flags)
	s.restart("n3")
	s.confirmBackups("n3", "../op3/n3-backup.key")
	return out
}

// try runs a block on all its machines at once, and returns their output and exit codes.
func (s *incident) try(block e2e.PageBlock) (printed string, codes []int) {
	s.Helper()
	outputs := make([]string, len(block.Machines))
	codes = make([]int, len(block.Machines))
	var group sync.WaitGroup
	for i, machine := range block.Machines {
		cmd := s.Command(machine, block.Text)
		group.Go(func() {
			out, _ := cmd.CombinedOutput()
			outputs[i], codes[i] = string(out), cmd.ProcessState.ExitCode()
		})
	}
	group.Wait()
	s.Logf("%v$ %s%s%v", block.Machines, block.Text, strings.Join(outputs, ""), codes)
	return strings.Join(outputs, ""), codes
}

func (s *incident) exposure(of string) *admin.Exposure {
	s.Helper()
	e, err := admin.AskExposure(s.Ctx, filepath.Join(s.Home("n1"), "node"), of)
	e2e.OrFatal(s.T, err)
	return e
}

func (s *incident) wantText(printed, want string) {
	s.Helper()
	if !strings.Contains(printed, want) {
		s.Errorf("got no %q in:\n%s", want, printed)
	}
}

func (s *incident) openShop() *client.Keyset {
	app, err := client.Open(s.Ctx, client.WithConfigFile(filepath.Join(s.Home("shop"), "client.yaml")))
	e2e.OrFatal(s.T, err)
	s.Cleanup(func() { _ = app.Close() })
	return app.Keyset("orders")
}

// readInvoices decrypts them in a process of its own.
func (s *incident) readInvoices() error {
	out, err := s.Command("shop", "rm -rf plain; tae-client decrypt --output-dir plain invoices").CombinedOutput()
	if err != nil {
		return fmt.Errorf("%w: %s", err, out)
	}
	return nil
}

// startReader keeps decrypting the invoices in one client, until stop. No read may fail. catchUp waits
// for a whole new read: one that opened its file before a pass would hold a destruction after it.
func (s *incident) startReader() (catchUp, stop func()) {
	keys := s.openShop()
	running, cancel := context.WithCancel(s.Ctx)
	var group sync.WaitGroup
	reads, ended := 0, make(chan struct{})
	group.Go(func() {
		defer close(ended)
		for ; running.Err() == nil; time.Sleep(20 * time.Millisecond) {
			if err := s.read(keys, invoices[reads%len(invoices)]); err != nil {
				s.Errorf("read %d of the application: %v", reads, err)
				return
			}
			reads++
			select {
			case ended <- struct{}{}:
			default:
			}
		}
	})
	stop = sync.OnceFunc(func() {
		cancel()
		group.Wait()
		if s.Logf("the application made %d reads", reads); reads < len(invoices) {
			s.Error("the application did not run")
		}
	})
	s.Cleanup(stop)
	return func() { <-ended; <-ended }, stop
}

func (s *incident) read(keys *client.Keyset, name string) error {
	f, err := os.Open(filepath.Join(s.Dir, "shop", name))
	if err != nil {
		return err
	}
	defer f.Close()
	plaintext, err := keys.DecryptReader(s.Ctx, f, nil)
	if err != nil {
		return err
	}
	_, err = io.Copy(io.Discard, plaintext)
	return err
}

// finish shortens the wait, and returns once the members have only archives of what a node had.
func (s *incident) finish(stolen string, members ...string) {
	s.Helper()
	for _, node := range members {
		s.Shell(node, strings.ReplaceAll(s.shorten.Text, "n4", stolen))
	}
	for s.exposure(stolen).Step != admin.StepFinished { // it fails once the test's time is up
		time.Sleep(250 * time.Millisecond)
	}
	s.Shell("n1", strings.ReplaceAll(s.status.Text, "n4", stolen))
}
