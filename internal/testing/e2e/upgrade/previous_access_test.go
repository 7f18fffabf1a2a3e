//go:build system

package upgrade

import (
	"fmt"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/tae/tae/internal/testing/e2e"
)

// TestPreviousMembersAdoptAccessFile follows the changelog from 0.8.0 to an access file and back,
// beside an application.
func TestPreviousMembersAdoptAccessFile(t *testing.T) {
	old := filepath.Dir(previousClient(t))
	t.Parallel()
	s := e2e.NewRecommendedSite(t, old)
	s.Exec("tae-node client grant app orders=rotate --dir n3")
	s.Write("plain", "secret")
	s.Exec("tae-client encrypt -o object.tae plain")
	s.StartApplication()
	const setting = "access_approvals: 2\n"
	restart := func(name, programs string, edit func(settings string) string) {
		s.StopNode(name, syscall.SIGTERM)
		s.Write(name+"/node.yaml", edit(s.Read(name+"/node.yaml")))
		s.StartNodeFrom(programs, name)
	}
	optIn := func(settings string) string { return settings + setting }

	s.Write("access.yaml", s.Exec("tae-node access export --dir n1"))
	s.Start("tae-node access approve access.yaml --dry-run --dir n2").Expect(0, "no client gains or loses anything")
	s.Start("tae-node access approve access.yaml --dry-run --dir n3").Expect(0, "- app may rotate under orders")
	for _, name := range e2e.FourNodes[:3] {
		restart(name, e2e.Bin, optIn)
	}
	s.Exec("tae-node access approve access.yaml --yes --dir n1")
	s.Start("tae-node access approve access.yaml --yes --dir n2").Expect(0, "in force on n1, n2, n3; n4 runs an earlier release")
	restart("n4", e2e.Bin, optIn)
	s.Start("tae-node doctor --dir n4").Expect(0, "still list 2 clients")
	for _, name := range e2e.FourNodes {
		s.Write(name+"/policy.yaml", "version: 1\n")
		s.Write(name+"/cluster.yaml", regexp.MustCompile(`(?ms)^clients:.*`).ReplaceAllString(s.Read(name+"/cluster.yaml"), ""))
		s.Check(s.Nodes[name].Process.Signal(syscall.SIGHUP))
	}
	if report := s.Exec("tae-node doctor --dir n4"); !strings.Contains(report, "ok    access file: version 1: in force on n1, n2, n3, n4") || strings.Contains(report, "warn  access") {
		t.Errorf("got:\n%s", report)
	}
	s.StartFrom(old, "tae-client decrypt --config old/client.yaml object.tae").Expect(0, "secret")
	s.Everywhere("tae-node client remove old", "old removed")

	t.Log("and back")
	s.StartFrom(old, "tae-node config validate --dir n1").Expect(4, "access_approvals")
	for _, name := range e2e.FourNodes {
		s.Start("tae-node access leave --dir "+name).Expect(0, "keeps denied_keys")
		s.Write(name+"/policy.yaml", regexp.MustCompile(`(?m)^denied_keys:.*\n( +- .*\n)*`).ReplaceAllString(s.Read(name+"/policy.yaml"), ""))
		restart(name, old, func(settings string) string { return strings.Replace(settings, setting, "", 1) })
		if clients := s.StartFrom(old, "tae-node client list --dir "+name).Expect(0, "orders: encrypt, decrypt\n"); strings.Contains(clients, "old ed25519") {
			t.Errorf("%s lists the denied key again:\n%s", name, clients)
		}
	}
}

// TestPreviousAccessFile has n1 and n2 on a release with access files, and n3 and n4 on this one. Each pair
// approves a version and a revocation for all four.
func TestPreviousAccessFile(t *testing.T) {
	old := filepath.Dir(previousClient(t))
	t.Parallel()
	s := e2e.NewRecommendedSite(t, old)
	s.Write("plain", "secret")
	s.Exec("tae-client encrypt -o object.tae plain")
	programs := map[string]string{"n1": old, "n2": old, "n3": e2e.Bin, "n4": e2e.Bin}
	for _, name := range e2e.FourNodes {
		s.StopNode(name, syscall.SIGTERM)
		s.Write(name+"/node.yaml", s.Read(name+"/node.yaml")+"access_approvals: 2\n")
		s.Write(name+"/policy.yaml", s.Read(name+"/policy.yaml")+"keysets:\n  tenant-*: {threshold: 2, max: 5, per_day: 5}\n")
		s.StartNodeFrom(programs[name], name)
	}
	entry := func(client, rights string) string {
		return fmt.Sprintf("  %s: {keys: [%s], rights: {'*': {%s}}}\n", client, regexp.MustCompile(`ed25519:\w+`).FindString(s.Read(client+"/"+client+".pub")), rights)
	}
	app, reader := entry("app", "create: true, encrypt: true, decrypt: true"), entry("old", "decrypt: true")
	approve := func(serial int, clients, flags string, pair ...string) {
		s.Write("access.yaml", fmt.Sprintf("version: 1\nserial: %d\nclients:\n%s", serial, clients))
		for _, name := range pair {
			s.StartFrom(programs[name], "tae-node access approve access.yaml --yes --dir "+name+" "+flags).Expect(0, "")
		}
		// The new command also works beside a node that was not restarted yet.
		s.Await("all nodes to have the file", func() bool { return s.Start("tae-node access status --expect access.yaml --dir n1").Wait() == nil })
		read := s.StartFrom(old, "tae-client decrypt --config old/client.yaml object.tae")
		if got, want := read.Wait() == nil, strings.Contains(clients, reader); got != want {
			t.Fatalf("version %d: the client reads: got %v, want %v:\n%s", serial, got, want, read.Printed())
		}
	}
	approve(1, app+reader, "", "n1", "n2")
	approve(2, app, "", "n1", "n2")
	approve(3, app+reader, "", "n3", "n4")
	approve(1_800_000_000, app, "--skip", "n3", "n4")
	s.Exec("tae-client keyset create tenant-1")
	s.Exec("tae-client encrypt --keyset tenant-1 -o tenant.tae plain")

	t.Log("n4 goes back, with a history and a waiting approval that skips")
	s.Write("later.yaml", "version: 1\nserial: 1800000005\nclients:\n"+app)
	s.Start("tae-node access approve later.yaml --skip --yes --dir n4").Expect(0, "needs 1 more approval")
	s.StopNode("n4", syscall.SIGTERM)
	s.StartNodeFrom(old, "n4")
	s.Start("tae-node access status --expect access.yaml --dir n4").Expect(1, "n4 has a waiting approval of version 1800000005")
}
