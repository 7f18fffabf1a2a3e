//go:build system && integration && unix

package operations

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net"
	"os"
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
	"github.com/tae/tae/internal/node/audit"
	"github.com/tae/tae/internal/testing/e2e"
	"github.com/tae/tae/internal/testing/s3test"
	"github.com/tae/tae/internal/testing/testtier"
	"github.com/tae/tae/protocol"
)

// A trailSite ships the logs of four nodes to SeaweedFS, while a client reads each object once.
type trailSite struct {
	*e2e.OrdersSite
	script string
	reads  []servedRead
}

type servedRead struct {
	object   string
	from, to time.Time
}

func newTrailSite(t *testing.T) *trailSite {
	testtier.Program(t, "rclone")
	server := s3test.StartSeaweed(t)
	script, err := filepath.Abs("../../../../configs/tae-audit-ship")
	e2e.OrFatal(t, err)
	s := &trailSite{OrdersSite: e2e.NewOrdersSite(t), script: script}
	ctx, cancel := context.WithTimeout(t.Context(), 15*time.Minute) // rclone starts some 60 times
	t.Cleanup(cancel)
	s.Ctx = ctx
	s.Env = append(s.Env, "RCLONE_CONFIG=rclone.conf", "TAE_NODE_AUDIT_RETAIN_BYTES=256KiB")
	for _, machine := range append([]string{"auditor"}, e2e.OrdersNodes...) {
		s.Save(machine, "rclone.conf", fmt.Sprintf("[s3]\ntype = s3\nprovider = Other\nendpoint = %s\naccess_key_id = %s\nsecret_access_key = %s\n"+
			"[audit]\ntype = alias\nremote = s3:%s/%s\n", server.Endpoint, s3test.AccessKey, s3test.SecretKey, s3test.Bucket, strings.TrimPrefix(machine, "auditor")))
	}
	for _, node := range e2e.OrdersNodes {
		s.StopNode(node)
		s.restart(node)
	}
	s.Shell("auditor", "tae-node access export --cluster --dir ../n1/node > cluster.yaml")
	return s
}

func (s *trailSite) restart(node string) {
	s.StartNode(node)
	s.Await(node, "tae-node keyset list --dir node | grep ' active'")
}

// load reads so many new objects with a new client, while during runs.
func (s *trailSite) load(count int, during func()) {
	s.Helper()
	cl, err := client.Open(s.Ctx, client.WithConfigFile(filepath.Join(s.Home("shop"), "client.yaml")))
	e2e.OrFatal(s.T, err)
	defer cl.Close()
	var reader sync.WaitGroup
	defer reader.Wait()
	reader.Go(func() {
		for range count {
			if err := s.readOne(s.Ctx, cl.Keyset("orders")); err != nil {
				s.Error(err)
				return
			}
		}
	})
	during()
}

func (s *trailSite) readOne(ctx context.Context, orders *client.Keyset) error {
	object, err := orders.Encrypt(ctx, []byte("order"), nil)
	if err != nil {
		return err
	}
	var h protocol.Header
	if _, err := h.Parse(object); err != nil {
		return err
	}
	from := time.Now()
	_, err = orders.Decrypt(ctx, object, nil)
	s.reads = append(s.reads, servedRead{h.AuditID(), from, time.Now()})
	return err
}

func (s *trailSite) ship(nodes ...string) {
	s.Helper()
	for _, node := range nodes {
		s.Shell(node, s.script+" node/audit audit:")
	}
}

// serveAndShip ships while the client reads, and once more afterwards.
func (s *trailSite) serveAndShip(nodes ...string) {
	s.Helper()
	s.load(200, func() { s.ship(nodes...) })
	s.ship(nodes...)
}

var lackingPeriod = regexp.MustCompile(`from (\S+Z) to (\S+Z) are not in these files`)

// search fetches the copies as the manual says. It checks that they list nothing twice, nothing that
// was not served, and each read on two nodes unless they name its time as lacking. It returns the
// messages, and the number of such reads.
func (s *trailSite) search(code int) (messages string, lacking int) {
	s.Helper()
	fetch, find, _ := strings.Cut(strings.TrimSpace(e2e.PageBlocks(s.T, "operations/audit.md", "## Shipped copies")[0].Text), "\n")
	s.Shell("auditor", fetch+" --immutable")
	var stderr bytes.Buffer
	cmd := s.Command("auditor", find+" --json --quiet")
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if messages = stderr.String(); cmd.ProcessState.ExitCode() != code {
		s.Fatalf("got %v, want exit code %d\n%s", err, code, messages)
	}
	nodes, listed := map[string][]string{}, map[audit.Access]bool{}
	for line := range bytes.Lines(out) {
		var a audit.Access
		e2e.OrFatal(s.T, json.Unmarshal(line, &a))
		if listed[a] {
			s.Errorf("listed twice: %s", line)
		}
		listed[a] = true
		if !slices.Contains(nodes[a.Object], a.Node) { // the client asks again if a node is slow
			nodes[a.Object] = append(nodes[a.Object], a.Node)
		}
	}
	for _, read := range s.reads {
		named := slices.ContainsFunc(lackingPeriod.FindAllStringSubmatch(messages, -1), func(m []string) bool {
			from, _ := time.Parse(time.RFC3339Nano, m[1])
			to, _ := time.Parse(time.RFC3339Nano, m[2])
			return read.to.After(from) && read.from.Before(to)
		})
		if len(nodes[read.object]) < 2 {
			lacking++
			if !named {
				s.Errorf("only %v list the read at %v\n%s", nodes[read.object], read.from, messages)
			}
		}
		delete(nodes, read.object)
	}
	if len(nodes) > 0 {
		s.Errorf("listed, but not served: %v", nodes)
	}
	s.Logf("%d reads, %d in periods that are named as lacking\n%s", len(s.reads), lacking, messages)
	return messages, lacking
}

func TestIntegrationAuditTrail(t *testing.T) {
	testtier.Costly(t)
	t.Parallel()
	s := newTrailSite(t)
	all := e2e.OrdersNodes
	s.ship(all...)
	for range 4 {
		s.load(200, func() {})
		s.ship(all...)
	}
	s.load(200, func() { s.ship(all...) })
	// A slow node drops a request that the client has cancelled. Without a later entry, such as
	// that of a start, its log cannot be told from a stale copy.
	for _, node := range all {
		s.StopNode(node)
		s.restart(node)
	}
	s.ship(all...)
	s.Await("auditor", `grep -q '"kind":"retention"' ../n?/node/audit/audit-*`)
	s.Await("auditor", "tae-node audit find --quiet ../n?/node/audit 2>&1 >/dev/null | grep 'removed by retention'")
	if messages, lacking := s.search(0); messages != "" || lacking > 0 {
		t.Error("the copies are not complete")
	}
	s.Shell("auditor", "tae-node audit verify shipped")

	t.Log("a restore")
	s.StopNode("n4") // so that the three others serve every encryption, and n1 has something to lose
	s.load(20, func() {})
	s.restart("n4")
	s.StopNode("n1")
	s.serveAndShip(all[1:]...)
	s.Shell("n1", `mv node lost; mv backups fetched
		tae-node backup restore fetched --yes --identity backup.key --node-key n1.pub --dir node --passphrase-file "$PWD/passphrase" --backup-dir backups`)
	s.restart("n1")
	s.serveAndShip(all...)
	if messages, _ := s.search(0); !strings.Contains(messages, "the log of n1 starts again") {
		t.Error("no warning of the restore")
	}
	s.Shell("auditor", "tae-node audit verify shipped 2>&1 | grep 'starts again'; tae-node audit verify shipped || test $? = 12")

	t.Log("a cut")
	s.StopNode("n4")
	s.serveAndShip(all[:3]...)
	s.StopNode("n2")
	s.Shell("n2", `newest=$(ls node/audit/audit-* | tail -n 1); rm "$newest"; sed -i '$d' "$(ls node/audit/audit-* | tail -n 1)"`)
	s.restart("n2")
	s.load(20, func() {})
	s.Shell("n2", "if "+s.script+" node/audit audit: 2>said; then exit 1; fi; grep 'cut, rewritten or replaced' said")
	s.Shell("n2", "tae-node doctor --dir node | grep '^warn  audit shipping'")
	s.ship(all...)
	if messages, _ := s.search(12); !strings.Contains(messages, "of n2 on: the log was cut") {
		t.Error("the cut is not named")
	}

	t.Log("shipping falls behind the limit")
	for range 7 {
		s.load(200, func() {})
		s.ship("n1", "n2")
	}
	s.Await("n3", "tae-node doctor --dir node | grep '^warn  disk space: the audit log has no limit while it is not shipped'")
	s.Shell("n3", "if tae-node doctor --dir node | grep 'were deleted before'; then exit 1; fi")

	t.Log("its operator accepts the loss")
	s.StopNode("n3")
	s.Env = append(s.Env, "TAE_NODE_AUDIT_DROP_UNSHIPPED=true")
	s.restart("n3")
	s.Await("n3", "tae-node doctor --dir node | grep '^warn  audit shipping: lines .* were deleted before'")
	s.Shell("n3", "if "+s.script+" node/audit audit:; then exit 1; fi")
	s.ship(all...)
	if messages, _ := s.search(12); !strings.Contains(messages, "retention removed it before it was copied") {
		t.Error("the gap is not named")
	}
}

// The collector gets every line, also the longest, and those from before rsyslog restarted while it was
// down. The manual's export restores the log from them.
func TestIntegrationAuditSIEM(t *testing.T) {
	t.Parallel()
	rsyslog := testtier.Program(t, "rsyslogd")
	ports, release, err := loopback.FreePorts(1)
	e2e.OrFatal(t, err)
	t.Cleanup(release)
	r := e2e.NewPageReader(t)
	r.Env = append(r.Env, "RSYSLOG_DFLT_LOG_INTERNAL=1") // or its own messages go to this machine's syslog
	dir := r.Home("n1")
	r.Replace = []string{"/var/lib/tae", dir, "/var/spool/rsyslog", r.Home("spool"), "5140", fmt.Sprint(ports[0])}
	recipe := e2e.PageBlocks(t, "operations/audit.md", "## Feed a SIEM")
	hostLog := fmt.Sprintf("input(type=\"imfile\" file=\"%[1]s/host\" tag=\"host\")\n*.* %[1]s/syslog\n", dir)
	r.Save("n1", recipe[0].File, recipe[0].Text+hostLog)

	log, err := audit.Open(filepath.Join(dir, "audit"), "n1", 100_000)
	e2e.OrFatal(t, err)
	defer log.Close()
	serve := func() {
		for i := range 300 {
			line := audit.Line{Kind: "request", Op: "rotate", Client: "app", Result: "ok", Detail: "a \"quoted\"\tü"}
			if i%50 == 0 {
				line.BinaryObjects, line.BinaryRotatedTo = make([]byte, 1024*audit.IDSize), make([]byte, 1024*audit.IDSize)
			}
			e2e.OrFatal(t, log.Append(line, false))
		}
	}
	serve()
	start := fmt.Sprintf("%s -n -i NONE -f %s/%s", rsyslog, dir, recipe[0].File)
	first := r.Command("n1", "exec "+start)
	e2e.OrFatal(t, first.Start())
	written, _ := log.Head()
	r.Await("spool", fmt.Sprintf(`grep -qF '{"seq":%d,' ./*`, written))
	r.Shell("n1", "echo 'the host still logs' > host")
	r.Await("n1", "grep -q 'the host still logs' syslog")
	e2e.OrFatal(t, first.Process.Signal(syscall.SIGTERM))
	e2e.OrFatal(t, first.Wait())

	collector, err := net.Listen("tcp", fmt.Sprint("127.0.0.1:", ports[0]))
	e2e.OrFatal(t, err)
	defer collector.Close()
	defer context.AfterFunc(r.Ctx, func() { collector.Close() })()
	r.Start("n1", start)
	conn, err := collector.Accept()
	e2e.OrFatal(t, err)
	defer conn.Close()
	e2e.OrFatal(t, conn.SetDeadline(time.Now().Add(2*time.Minute)))
	serve()

	lines, head := log.Head()
	var export []byte
	seen := map[string]bool{}
	for received := bufio.NewReader(conn); uint64(len(seen)) < lines; {
		line, err := received.ReadString('\n')
		e2e.OrFatal(t, err)
		seen[line] = true
		export = slices.Concat([]byte(line), export, []byte(line)) // in another order, and twice
	}
	e2e.OrFatal(t, os.WriteFile(filepath.Join(r.Home("auditor"), "export"), export, 0o600))
	if out := r.Shell("auditor", e2e.BlockWith(t, recipe, "audit verify").Text); !strings.Contains(out, fmt.Sprintf(" 1 to %d ", lines)) || !strings.Contains(out, head[:16]) {
		t.Errorf("want %d lines and the head %s", lines, head)
	}
}
