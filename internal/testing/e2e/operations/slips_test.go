//go:build system

package operations

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/internal/testing/e2e"
)

var stolenNodeSteps = []string{"block", "spare", "replace", "accept", "rotate", "destroy", "confirm"}

// take runs a step of "A node is stolen", whether or not its commands succeed.
func (s *incident) take(step string) {
	s.Helper()
	if step == "spare" {
		s.startSpare("n5", "n4")
		return
	}
	s.try(map[string]e2e.PageBlock{"block": s.block, "replace": s.replace, "accept": s.accept, "rotate": s.rotate, "destroy": s.destroy, "confirm": s.status}[step])
}

// newReportedIncident begins after the theft of n4, at a site whose rotator has reported before.
func newReportedIncident(t *testing.T) *incident {
	s := newIncident(t)
	s.operate(s.rotate)
	s.StopNode("n4")
	return s
}

// With any step left out, or any two neighbours swapped, no read fails, and `cluster exposure` leads to the wait.
func TestStolenNodeSlips(t *testing.T) {
	t.Parallel()
	orders := map[string][]string{}
	for i, step := range stolenNodeSteps {
		orders["without "+step] = slices.Delete(slices.Clone(stolenNodeSteps), i, i+1)
		if i > 0 {
			swapped := slices.Clone(stolenNodeSteps)
			swapped[i-1], swapped[i] = step, swapped[i-1]
			orders[step+" early"] = swapped
		}
	}
	for name, order := range orders {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newIncidentSite(t, "")
			s.Shell("shop", "mkdir invoices; echo april | tae-client encrypt -o "+invoices[0])
			s.operate(s.rotate)
			s.StopNode("n4")
			s.status.Machines = s.status.Machines[:1] // it changes nothing
			keys := s.openShop()
			wantReadable := func(after string) {
				if err := s.read(keys, invoices[0]); err != nil {
					t.Fatalf("after the step %q: %v", after, err)
				}
			}
			for _, step := range order {
				s.take(step)
				wantReadable(step)
			}
			s.followAdvice()
			wantReadable("the last advice") // the exposed epochs are closed by now, so the objects have left them
		})
	}
}

// followAdvice takes the steps that `cluster exposure` names, until only the wait is left.
func (s *incident) followAdvice() {
	s.Helper()
	for range stolenNodeSteps {
		switch advice := s.exposure("n4").Advice; {
		case strings.HasPrefix(advice, "wait for"):
			return
		case strings.Contains(advice, "cluster replace"):
			if s.Nodes["n5"] == nil {
				s.take("spare")
			}
			s.take("replace")
		case strings.Contains(advice, "keyset accept"):
			s.take("accept")
		case strings.Contains(advice, "keyset destroy"):
			s.take("destroy")
		case strings.Contains(advice, "rotate --stores"):
			s.take("rotate")
		default:
			s.Fatalf("got the advice %q, which is no step of the page", advice)
		}
	}
	s.Fatal("the advice leads nowhere")
}

// Without any report, the destruction skips the epochs in which objects were written. If the operators
// override that, reads fail until the printed remedy is run.
func TestStolenNodeSlipWithoutReport(t *testing.T) {
	t.Parallel()
	s := newIncident(t)
	s.StopNode("n4")
	for _, step := range []string{"block", "spare", "replace", "accept"} {
		s.take(step)
	}
	s.wantText(s.exposure("n4").Advice, "no pass has covered the objects of keyset orders")
	printed, codes := s.try(s.destroy)
	if slices.Min(codes) != 20 || strings.Count(printed, "skipped epochs 1, 2: no pass has covered the objects of shop") != len(codes) {
		t.Fatalf("got the exit codes %v, want 20 and the reason from every member:\n%s", codes, printed)
	}
	e2e.OrFatal(t, s.readInvoices())
	s.destroy.Text = strings.Replace(s.destroy.Text, "7d", "7d --ignore-stores", 1)
	printed, _ = s.try(s.destroy)
	s.wantText(printed, "no pass has covered the objects of shop")
	if s.readInvoices() == nil {
		t.Fatal("the closed epochs are still read")
	}
	s.Await("n1", "tae-node keyset usage orders --dir node | grep -c 'close orders --epoch . --undo' | grep -x 8")
	out, err := s.Command("n1", "tae-node keyset usage orders --json --dir node").Output()
	e2e.OrFatal(t, err)
	var u admin.Usage
	e2e.OrFatal(t, json.Unmarshal(out, &u))
	for _, o := range u.Obstacles {
		if strings.Contains(o.Reason, admin.ReadsFail) {
			for _, c := range o.Remedies[0].Commands {
				s.Shell(c.Node, c.Line)
			}
		}
	}
	e2e.OrFatal(t, s.readInvoices())
}

// No command notices a forgotten store whose writer has another. The page leads from the failed read to the destruction.
func TestForgottenStoreGuide(t *testing.T) {
	t.Parallel()
	s := newIncident(t)
	const read = "tae-client decrypt forgotten/old.tae"
	s.Shell("shop", "cp -R invoices forgotten")
	s.StopNode("n4")
	for _, step := range []string{"block", "spare", "replace", "accept"} {
		s.take(step)
	}
	s.operate(s.rotate, s.destroy)
	s.wantText(s.Shell("shop", "! "+read), s.quote("incidents.md", "closed for decryption"))

	s.operate(e2e.BlockWith(t, s.Blocks("incidents.md", "### If reads fail"), "--cancel"))
	s.Shell("shop", read)
	s.Shell("rotator", "echo '  - {name: forgotten, path: ../shop/forgotten, writers: [shop]}' >> stores.yaml")
	s.operate(s.rotate)
	printed, _ := s.try(s.destroy)
	s.wantText(printed, s.quote("incidents.md", "stays held"))

	s.operate(e2e.BlockWith(t, s.Blocks("incidents.md", "### If an epoch stays held"), "--again"))
	for _, node := range theftMembers {
		s.Await(node, strings.TrimSpace(s.status.Text)+" | grep '"+s.quote("incidents.md", "wait for the scheduled destructions")+"'")
	}
	s.finish("n4", theftMembers...)
	s.Shell("shop", read+" | grep -x april")
}

func TestExposedEpochInUse(t *testing.T) {
	t.Parallel()
	s := newReportedIncident(t)
	for _, step := range []string{"block", "spare", "replace", "accept"} {
		s.take(step)
	}
	with := func(old, flags string) e2e.PageBlock {
		return e2e.PageBlock{Machines: s.destroy.Machines, Text: strings.Replace(s.destroy.Text, old, flags, 1)}
	}
	expect := func(block e2e.PageBlock, code int, text string, readable bool) {
		t.Helper()
		printed, codes := s.try(block)
		if slices.Min(codes) != code || slices.Max(codes) != code || strings.Count(printed, text) < len(codes) {
			t.Errorf("got the exit codes %v, want %d and %q from every member:\n%s", codes, code, text, printed)
		}
		if err := s.readInvoices(); (err == nil) != readable {
			t.Errorf("after %sgot the error %v, want readable = %v", block.Text, err, readable)
		}
	}
	expect(s.destroy, 20, `keyset orders: skipped epoch 2: store "invoices" of rotator`, true)
	expect(with("7d", "7d --ignore-stores"), 0, "may have objects in epoch 2", false)
	expect(with("--after 7d", "--cancel"), 0, "held", true)

	t.Log("a re-encryption stands for no report")
	s.Shell("shop", "tae-client rotate --reencrypt invoices")
	if uses := s.exposure("n4").Keysets[0].InUse; len(uses) != 1 || !uses[0].Certain {
		t.Errorf("got %+v, want the store to keep the epoch", uses)
	}
	s.operate(s.rotate)
	if uses := s.exposure("n4").Keysets[0].InUse; len(uses) != 0 {
		t.Errorf("got %+v after a clean pass, want no use", uses)
	}
}
