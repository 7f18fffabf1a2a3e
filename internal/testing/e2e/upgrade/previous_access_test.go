package upgrade

import (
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
