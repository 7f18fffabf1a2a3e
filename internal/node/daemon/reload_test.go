package daemon

import (
	"crypto/ed25519"
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"go.uber.org/zap"

	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/internal/cluster/p2p"
	"github.com/tae/tae/internal/node"
	"github.com/tae/tae/internal/node/policy"
	"github.com/tae/tae/protocol"
)

// Rights are taken away also when the audit record cannot be written.
func TestRulesWithoutRecord(t *testing.T) {
	dir := t.TempDir()
	key := func() config.PublicKey {
		pub, _, err := ed25519.GenerateKey(nil)
		if err != nil {
			t.Fatal(err)
		}
		return config.PublicKey(pub)
	}
	app := key()
	cluster := &config.Cluster{Version: 1, Name: "test", Clients: map[string]config.PublicKey{"app": app},
		Members: []config.Member{{Index: 1, Name: "n1", Key: key(), Addrs: []string{"/ip4/127.0.0.1/tcp/7700"}}}}
	files := &config.Node{Name: "n1", Cluster: filepath.Join(dir, "cluster.yaml"), Policy: filepath.Join(dir, "policy.yaml")}
	if err := errors.Join(cluster.Save(files.Cluster), (&config.Policy{Version: 1}).Save(files.Policy)); err != nil {
		t.Fatal(err)
	}
	before := &config.Policy{Clients: map[string]map[string]config.PolicyRights{"app": {"orders": {Encrypt: true}}}}
	diskFull := func(string, string, int, string) error { return syscall.ENOSPC }
	d := &process{cfg: node.Config{Cluster: cluster}, control: node.Control{Gate: policy.NewGate(policy.NewRules(cluster, before), time.Now), RecordCommand: diskFull}, log: zap.NewNop()}
	host := new(admitted)
	if err := d.readRules(files, host); err != nil {
		t.Fatal(err)
	}
	if d.control.Gate.Decide(protocol.Caller{Key: protocol.ClientKey(app)}, "orders", "", policy.Encrypt, 1) == nil {
		t.Error("a client encrypts whose rights were taken away")
	}
	if len(*host) != 1 {
		t.Errorf("%d clients may connect", len(*host))
	}
	// The same while the cluster file has nodes that are refused. One that is of another cluster, or
	// cannot be read, changes nothing: its clients could have the names of ours.
	more := *cluster
	more.Members = []config.Member{{Index: 1, Name: "n2", Key: key(), Addrs: []string{"/ip4/127.0.0.1/tcp/7701"}}}
	other := *cluster
	other.Name, other.Clients = "staging", map[string]config.PublicKey{"app": key()}
	member, foreign, bad := filepath.Join(dir, "member.yaml"), filepath.Join(dir, "foreign.yaml"), filepath.Join(dir, "bad.yaml")
	if err := errors.Join(more.Save(member), other.Save(foreign), os.WriteFile(bad, []byte("x"), 0o600)); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{member, foreign, bad} {
		files.Cluster = name
		d.control.Gate.SetRules(policy.NewRules(cluster, before))
		if err := d.readRules(files, host); err == nil {
			t.Errorf("%s: no error", name)
		}
		denied := d.control.Gate.Decide(protocol.Caller{Key: protocol.ClientKey(app)}, "orders", "", policy.Encrypt, 1) != nil
		if denied != (name == member) {
			t.Errorf("%s: denied: %v", name, denied)
		}
	}
}

type admitted []ed25519.PublicKey

func (a *admitted) SetClients(keys []ed25519.PublicKey) error { *a = keys; return nil }
func (*admitted) SetNodes([]p2p.Peer) error                   { return errors.ErrUnsupported }
func (*admitted) SetListen([]string) error                    { return errors.ErrUnsupported }
