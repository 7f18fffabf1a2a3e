package client_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/cluster/format"
	"github.com/tae/tae/internal/disk"
	"github.com/tae/tae/internal/sdk/trust"
	"github.com/tae/tae/internal/testing/testtier"
	"github.com/tae/tae/protocol"
	"github.com/tae/tae/taetest"
)

// A restorable is a cluster of 2 of 3, whose keyset is "default".
type restorable struct {
	*taetest.Cluster
	t       *testing.T
	backups []*disk.Sim
}

func newRestorable(t *testing.T, options ...taetest.Option) *restorable {
	app := taetest.WithClient("app", taetest.Rights{Encrypt: true, Decrypt: true, Rotate: true})
	return &restorable{t: t, Cluster: taetest.NewCluster(t, 3, 2, append(options, app, taetest.WithoutKeyset())...)}
}

func (c *restorable) do(steps string) {
	for step := range strings.FieldsSeq(steps) {
		switch step {
		case "create":
			c.Create("default")
		case "rotate":
			c.Rotate("default")
		case "refresh":
			c.Reshare("default", 2, 1, 2, 3)
		case "raise":
			c.Reshare("default", 3, 1, 2, 3)
		case "backup":
			c.backups = []*disk.Sim{c.Disk(1).Copy(), c.Disk(2).Copy(), c.Disk(3).Copy()}
		case "restore":
			c.restart(c.backups)
		default:
			c.t.Fatalf("unknown step %s", step)
		}
	}
}

// restart stops all nodes, and starts them with these disks, or with their own.
func (c *restorable) restart(disks []*disk.Sim) {
	for i := range 3 {
		c.Stop(i + 1)
	}
	for i, d := range disks {
		c.ReplaceDisk(i+1, d)
	}
	for i := range 3 {
		c.Start(i + 1)
	}
	time.Sleep(time.Minute) // for the nodes to confirm each other
}

func (c *restorable) encrypt(by *client.Client) []byte {
	c.t.Helper()
	object, err := by.Keyset("default").Encrypt(c.t.Context(), []byte("m"), nil)
	if err != nil {
		c.t.Fatal(err)
	}
	return object
}

// outcome makes one call, and describes its result. A new object must open for a new client.
func (c *restorable) outcome(ctx context.Context, k *client.Keyset, call string, object []byte) string {
	var err error
	switch call {
	case "info":
		var info *client.KeysetInfo
		if info, err = k.Info(ctx); err == nil {
			return fmt.Sprintf("epoch %d, t %d", info.Epoch, info.T)
		}
	case "decrypt":
		var plaintext []byte
		if plaintext, err = k.Decrypt(ctx, object, nil); err == nil {
			return string(plaintext)
		}
	case "altered":
		_, err = k.Decrypt(ctx, object, []byte("other"))
	case "encrypt":
		object, err = k.Encrypt(ctx, []byte("m"), nil)
	case "rewrap":
		var results []client.Result
		if results, err = k.Rewrap(ctx, [][]byte{object}); err == nil {
			object, err = results[0].Data, results[0].Err
		}
	}
	switch {
	case errors.Is(err, client.ErrAuthentication):
		return "altered"
	case errors.Is(err, trust.ErrLost):
		return "restart"
	case err != nil:
		c.t.Logf("%s: %v", call, err)
		return "fails"
	}
	return fmt.Sprintf("%s in epoch %d", c.outcome(ctx, c.Client("app").Keyset("default"), "decrypt", object), format.ObjectOrigin(object).Epoch)
}

// differences has the outcomes of a running client's calls that are not those of a new client.
type differences map[string]string

// restoreHistories have the steps before a client is served, then those before another client makes an object, and the rest.
var restoreHistories = []struct {
	name, suites        string
	before, after, then string
	why                 string // the reason for the differences
	differ              differences
}{
	{name: "nothing lost", suites: "tae1 tae3", before: "create rotate backup", after: "restore", then: "rotate"},
	{name: "number reused and retired", suites: "tae1 tae3", before: "create backup rotate", after: "restore rotate", then: "rotate"},
	{name: "number reused", suites: "tae1", before: "create backup rotate", after: "restore", then: "rotate"},
	{name: "lost refresh", suites: "tae3", before: "create backup refresh", after: "restore"},
	{name: "lost refresh and a new epoch", suites: "tae3", before: "create backup refresh", after: "restore", then: "rotate"},
	{name: "lost refresh and an object of a new epoch", suites: "tae3", before: "create backup refresh", after: "restore rotate"},
	{name: "lost joint refresh", suites: "tae3", before: "create rotate backup refresh", after: "restore", then: "rotate"},
	{name: "refresh redone", suites: "tae3", before: "create backup refresh", after: "restore refresh"},
	{name: "refresh redone and a new epoch", suites: "tae3", before: "create backup refresh", after: "restore refresh", then: "rotate"},
	{name: "lost epoch", suites: "tae1 tae3", before: "create backup rotate", after: "restore",
		why:    "a client never goes below a served epoch",
		differ: differences{"encrypt": "restart", "rewrap": "restart", "info": "epoch 2, t 2"}},
	{name: "lost epoch and a refresh", suites: "tae3", before: "create backup rotate", after: "restore refresh",
		why:    "nor does it for a higher version",
		differ: differences{"encrypt": "restart", "decrypt": "restart", "altered": "restart", "rewrap": "restart", "info": "epoch 2, t 2"}},
	{name: "number reused", suites: "tae3", before: "create backup rotate", after: "restore", then: "rotate",
		why:    "a client never encrypts under other keys of a served epoch",
		differ: differences{"encrypt": "restart", "rewrap": "restart"}},
	{name: "number reused for the object", suites: "tae3", before: "create backup rotate", after: "restore rotate",
		why:    "without those keys, it cannot verify the proofs that an object is altered",
		differ: differences{"encrypt": "restart", "altered": "fails"}},
	{name: "lost change of t", suites: "tae3", before: "create backup raise", after: "restore",
		why:    "members overrule no threshold",
		differ: differences{"encrypt": "restart", "decrypt": "restart", "altered": "restart", "rewrap": "fails", "info": "epoch 1, t 3"}},
	{name: "keyset created again", suites: "tae1 tae3", before: "backup create", after: "restore create",
		why:    "a running client takes no other keyset under a name",
		differ: differences{"encrypt": "fails", "decrypt": "fails", "altered": "fails", "rewrap": "fails"}},
}

// After a restore, a client that has kept running does what a new one does, except as listed. It accuses nobody,
// and stops no node. Every call has its own running client, so that none profits from another.
func TestRunningClientAfterRestore(t *testing.T) {
	testtier.Slow(t)
	calls := []string{"encrypt", "decrypt", "altered", "rewrap", "info"}
	suites := map[string][]taetest.Option{"tae1": nil, "tae3": {taetest.WithTAE3()}}
	for _, history := range restoreHistories {
		for suite := range strings.FieldsSeq(history.suites) {
			t.Run(suite+"/"+history.name, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					c := newRestorable(t, suites[suite]...)
					c.do(history.before)
					var evidence atomic.Int64
					var log logLines
					running := map[string]*client.Client{}
					for _, call := range calls {
						running[call] = c.Client("app", client.WithLogger(slog.New(slog.NewTextHandler(&log, nil))),
							client.WithEvidence(func(client.Evidence) { evidence.Add(1) }))
						c.encrypt(running[call])
					}
					c.do(history.after)
					object := c.encrypt(c.Client("app"))
					c.do(history.then)

					for _, call := range calls {
						got := c.outcome(t.Context(), running[call].Keyset("default"), call, object)
						fresh := c.outcome(t.Context(), c.Client("app").Keyset("default"), call, object)
						want, differs := history.differ[call]
						switch {
						case slices.Contains([]string{"fails", "restart"}, fresh) || (fresh == "altered") != (call == "altered"):
							t.Errorf("%s by a new client: %s", call, fresh)
						case differs && (got != want || got == fresh):
							t.Errorf("%s: got %q, and a new client %q; want %q, since %s", call, got, fresh, want, history.why)
						case !differs && got != fresh:
							t.Errorf("%s: got %q, and a new client %q", call, got, fresh)
						}
					}
					c.encrypt(c.Client("app"))
					if alarms := log.with("invalid"); evidence.Load() > 0 || alarms > 0 {
						t.Errorf("%d pieces of evidence and %d alarms against honest nodes", evidence.Load(), alarms)
					}
				})
			})
		}
	}
}

// A client shows a lost generation, as those up to 0.14.0 do. The test follows the remedy in the nodes' logs.
func TestNodeNamesClientThatStopsIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log logLines
		c := newRestorable(t, taetest.WithTAE3(), taetest.WithLogger(slog.New(slog.NewTextHandler(&log, nil))))
		c.do("create backup refresh")
		running := c.Client("app")
		object := c.encrypt(running)
		c.do("restore")
		for range 2 {
			c.Node(1).Handle(t.Context(), protocol.Caller{Key: running.PublicKey()}, protocol.ShowRequest(running.Certificates().Known("default")))
		}
		time.Sleep(time.Minute)
		if got := c.outcome(t.Context(), c.Client("app").Keyset("default"), "decrypt", object); got != "fails" {
			t.Fatalf("a new client got %q, want a failure", got)
		}
		if log.with("client=app") != 1 || log.with("stop all members") != 1 {
			t.Errorf("%d lines name the client and %d the remedy, want 1", log.with("client=app"), log.with("stop all members"))
		}
		c.restart(nil)
		if got := c.outcome(t.Context(), c.Client("app").Keyset("default"), "decrypt", object); got != "m" {
			t.Errorf("after the remedy, a new client got %q", got)
		}
	})
}

// logLines is the output of a log, with the attributes.
type logLines struct {
	mu   sync.Mutex
	text strings.Builder
}

func (l *logLines) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(p)
}

func (l *logLines) with(text string) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return strings.Count(l.text.String(), text)
}
