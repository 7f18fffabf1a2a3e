//go:build system

package operations

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/cli/devcluster"
	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/internal/testing/e2e"
	"github.com/tae/tae/internal/testing/testtier"
)

var (
	theftKeysets = []string{"orders", "orders-eu", "orders-us"} // the last is tae3
	theftMembers = []string{"n1", "n2", "n3", "n5"}
)

// A theft is a site whose node n4 runs from a thief's copy.
type theft struct {
	operatedSite
	stolen *devcluster.Disk
	copied map[string][][]byte // by keyset, every version of every object
}

// The page's steps make the stolen disk useless while an application runs, and no all-clear comes earlier.
func TestStolenNodeGuide(t *testing.T) {
	t.Parallel()
	s := newTheft(t)
	steps := e2e.PageBlocks(t, "incidents.md", "## A node is stolen")
	step := func(command string) e2e.PageBlock { return e2e.BlockWith(t, steps, command) }
	block, replace, accept, rotate := step("cluster block"), step("cluster replace"), step("keyset accept"), step("rotate --stores")
	destroy, status, shorten := step("--after 7d --dir"), step("cluster exposure"), step("--after 1d --now")
	stopApplication := s.startApplication()
	s.expect(admin.StageMember, admin.StepBlock, theftKeysets...)

	s.operate(block)
	s.Shell("n1", "tae-node status --dir node | grep 'n4.*blocked'; tae-node doctor --dir node > report; grep 'n4.*blocked' report; grep -r 'block.*n4' node/audit")
	s.Await("n4", "test $(tae-node status --dir node | grep -c '^n[123]  *no') = 3")
	s.Shell("n4", "tae-node keyset rotate --all --no-wait --dir node")
	s.expect(admin.StageMember, admin.StepReplace, theftKeysets...)

	s.startSpare()
	s.begin(replace)()
	s.giveClusterFile("shop", "rotator")
	s.Shell("shop", "grep 'name: n5' cluster.yaml; if grep 'name: n4' cluster.yaml; then exit 1; fi")
	s.expect(admin.StageNoNewEpoch, admin.StepAccept, theftKeysets[:2]...) // the tae3 shares are of a new generation
	s.Shell("n1", "if tae-node keyset destroy --exposed-to n44 --after 7d --dir node; then exit 1; fi")
	s.begin(accept)()
	s.begin(accept)()
	s.operate(rotate)
	s.expect(admin.StageHeld, admin.StepDestroy, theftKeysets[:2]...)
	s.operate(destroy)
	s.expect(admin.StageHeld, admin.StepWait, theftKeysets[:2]...)

	t.Log("one operator's hold stands")
	s.Shell("n1", "tae-node keyset destroy orders --epoch 1 --cancel --dir node")
	for _, node := range []string{"n1", "n2"} {
		s.Shell(node, strings.TrimSpace(destroy.Text)+" 2>&1 | grep 'epoch 1 stays held'")
	}
	s.expect(admin.StageHeld, admin.StepResolve, theftKeysets[:2]...)
	s.Shell("n1", "tae-node keyset destroy orders --epoch 1 --after 7d --dir node")

	t.Log("all but n3 destroy the epochs")
	s.substitute("--after 1d", "--after 1s")
	for _, node := range []string{"n1", "n2", "n5"} {
		s.Shell(node, shorten.Text)
	}
	s.Await("n1", "test $(tae-node cluster exposure n4 --dir node | grep -c 'still on n3$') = 3")
	s.expect(admin.StageHeld, admin.StepAwaitHolders, theftKeysets[:2]...)
	s.StopNode("n3")
	s.expect(admin.StageUnknown, admin.StepReach, theftKeysets[:2]...)
	s.restart("n3")
	s.Shell("n3", shorten.Text)
	for _, node := range theftMembers {
		s.Await(node, status.Text)
	}
	s.operate(status)
	s.expect(admin.StageArchived, admin.StepFinished)
	stopApplication()
	s.Shell("shop", "for k in "+strings.Join(theftKeysets, " ")+"; do for e in 1 2; do tae-client decrypt --keyset $k invoices/$k-$e.tae; done; done")

	t.Log("a recalled epoch counts")
	s.Shell("n2", "tae-node backup open backups --identity ../op2/n2-backup.key --keyset orders --epoch 1 | tae-node keyset recall --client shop --for 1h --dir node")
	s.Shell("n1", "tae-node cluster exposure n4 --dir node | grep 'orders .* still on n2'")
	s.Shell("n2", "tae-node keyset recall orders --cancel --dir node")

	t.Log("a restored node has the block and the record")
	s.StopNode("n1")
	s.Shell("n1", `rm -r node passphrase
		tae-node backup restore backups --identity ../op1/n1-backup.key --node-key n1.pub --dir node --new-passphrase-file passphrase --backup-dir backups`)
	s.restart("n1")
	s.Await("n1", "tae-node cluster exposure n4 --dir node > report; grep 'node n4, .*, blocked' report")
}

// Of three nodes, n3 is stolen. The application reads throughout.
func TestStolenNodeGuideOnThreeNodes(t *testing.T) {
	testtier.Costly(t)
	t.Parallel()
	s := newIncidentSite(t, "n4")
	s.secondEpoch()
	s.Shell("shop", "mkdir invoices; mv old.tae order.tae invoices")
	catchUp, stopReader := s.startReader()
	s.operate(s.block)
	s.Shell("shop", "echo june | tae-client encrypt -o invoices/new.tae")
	s.startSpare("n5", "n3")
	s.begin(s.replace)()
	s.giveClusterFile("shop", "rotator")
	s.begin(s.accept)()
	s.operate(s.rotate)
	catchUp()
	s.operate(s.destroy)
	s.finish("n3", s.destroy.Machines...)
	s.operate(s.status)
	stopReader()
	e2e.OrFatal(t, s.readInvoices())
}

func newTheft(t *testing.T) *theft {
	s := &theft{operatedSite: newOperatedSite(t, ""), copied: map[string][][]byte{}}
	s.addClient("rotator", "orders*: {rotate: true}")
	s.Approve("shop: {rights: {orders-*: {encrypt: true, decrypt: true}}}")
	s.Save("rotator", "stores.yaml", "version: 1\nkeyset: 'orders*'\nstores:\n  - {name: invoices, path: ../shop/invoices, writers: [shop]}\n")
	for _, terms := range []string{"orders-eu", "orders-us --suite tae3"} {
		s.begin(e2e.PageBlock{Machines: e2e.OrdersNodes, Text: "tae-node keyset create " + terms + " --threshold 2 --ensure --dir node"})()
	}
	write := func(epoch int) {
		for _, keyset := range theftKeysets {
			s.Shell("shop", fmt.Sprintf("mkdir -p invoices; echo secret | tae-client encrypt --keyset %s -o invoices/%[1]s-%d.tae", keyset, epoch))
		}
	}
	write(1)
	s.secondEpoch()
	finish := s.begin(e2e.PageBlock{Machines: []string{"n1"}, Text: "tae-node keyset rotate 'orders-*' --dir node"})
	s.Await("n2", "tae-node keyset accept orders-eu --json --dir node")
	s.Await("n2", "tae-node keyset accept orders-us --json --dir node")
	finish()
	write(2)

	s.Await("n4", "test $(tae-node keyset list --dir node | grep -c retired) = 3")
	s.StopNode("n4")
	s.Shell("n4", "mv node original; cp -Rp original node")
	s.stolen = s.diskOf("n4")
	s.restart("n4")
	s.Await("n4", "test $(tae-node keyset list --dir node | grep -c retired) = 3")
	return s
}

func (s *theft) diskOf(node string) *devcluster.Disk {
	d, err := devcluster.CopyDisk(filepath.Join(s.Home(node), "node"), filepath.Join(s.Home(node), "passphrase"))
	e2e.OrFatal(s.T, err)
	return d
}

func (s *theft) startSpare() {
	s.Shell("n5", "cp ../n1/node/cluster.yaml ../n1/node/policy.yaml .; tae-node backup keygen -o backup.key > n5.recipient")
	s.operate(e2e.PageBlocks(s.T, "operations/membership.md", "## Prepare a new node")...)
	s.restart("n5")
	s.Shell("n5", "tae-node cluster block n4 --dir node; for n in n1 n2 n3; do cp n5.pub ../$n; done")
	s.Shell("n5", "tae-node cluster exposure n4 --dir node && exit 1 || test $? = 20") // the spare knows of no keyset yet
	s.Await("n5", `tae-node backup confirm --dir node "$(tae-node backup verify backups --identity backup.key | sed -n 's/.*backup confirm //p')"`)
}

// startApplication encrypts and decrypts under every keyset, until the result is called.
func (s *theft) startApplication() (stop func()) {
	app, err := client.Open(s.Ctx, client.WithConfigFile(filepath.Join(s.Home("shop"), "client.yaml")))
	e2e.OrFatal(s.T, err)
	running, cancel := context.WithCancel(s.Ctx)
	var group sync.WaitGroup
	requests := 0
	group.Go(func() {
		for ; running.Err() == nil; time.Sleep(20 * time.Millisecond) {
			keys := app.Keyset(theftKeysets[requests/2%len(theftKeysets)])
			object, err := keys.Encrypt(s.Ctx, []byte("order"), nil)
			if err == nil {
				_, err = keys.Decrypt(s.Ctx, object, nil)
			}
			if err != nil {
				s.Errorf("request %d of the application: %v", requests, err)
			}
			requests += 2
		}
	})
	stop = sync.OnceFunc(func() {
		cancel()
		group.Wait()
		s.Logf("the application made %d requests", requests)
		e2e.OrFatal(s.T, app.Close())
	})
	s.Cleanup(stop)
	return stop
}

// expect checks what n1 says of all keysets, and of which the stolen disk opens some object
// together with the present disk of n3.
func (s *theft) expect(stage admin.Stage, step admin.ExposureStep, opened ...string) {
	s.Helper()
	out, err := s.Command("n1", "tae-node cluster exposure n4 --json --dir node").Output()
	allClear := err == nil
	var e admin.Exposure
	e2e.OrFatal(s.T, json.Unmarshal(out, &e))
	inStage := e.Names(func(k admin.KeysetExposure) bool { return k.Stage == stage })
	if len(inStage) != len(theftKeysets) || e.Step != step || len(e.Unseen) == 0 || strings.Contains(e.Advice, "purge") {
		s.Fatalf("got %s, want stage %s and step %s", out, stage, step)
	}
	if allClear != (step == admin.StepFinished) {
		s.Errorf("stage %s: got the exit status %v", stage, err)
	}
	report := s.Shell("n1", "tae-node doctor --dir node || true")
	if warns := strings.Contains(report, "still has valid keys"); warns != (!allClear && stage != admin.StageMember) {
		s.Errorf("stage %s: doctor warns: %v", stage, warns)
	}
	partners := []string{"n3"}
	if allClear {
		partners = theftMembers
	}
	for _, partner := range partners {
		if got := s.opens(s.diskOf(partner)); !slices.Equal(got, opened) {
			s.Errorf("stage %s: the disks of n4 and %s open %v, want %v", stage, partner, got, opened)
		}
	}
}

// opens returns the keysets of which the stolen disk and another decrypt a present or earlier object.
func (s *theft) opens(second *devcluster.Disk) (keysets []string) {
	for _, keyset := range theftKeysets {
		for epoch := 1; epoch <= 2; epoch++ {
			object, err := os.ReadFile(filepath.Join(s.Home("shop"), "invoices", fmt.Sprintf("%s-%d.tae", keyset, epoch)))
			e2e.OrFatal(s.T, err)
			if !slices.ContainsFunc(s.copied[keyset], func(other []byte) bool { return slices.Equal(other, object) }) {
				s.copied[keyset] = append(s.copied[keyset], object)
			}
		}
		for _, object := range s.copied[keyset] {
			_, err := devcluster.DecryptWithDisks(s.Ctx, object, s.stolen, second)
			s.Logf("the thief, under %s: %v", keyset, err)
			if err == nil {
				keysets = append(keysets, keyset)
			} else if !errors.Is(err, devcluster.ErrUseless) {
				s.Fatal(err)
			}
		}
	}
	return slices.Compact(keysets)
}
