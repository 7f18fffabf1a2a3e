package e2e

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/tae/tae/internal/cluster/keystate"
	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/internal/testing/sqltest"
	"github.com/tae/tae/internal/testing/testtier"
)

// A steadyLoad encrypts through an agent, and decrypts the previous ciphertext of each keyset.
type steadyLoad struct {
	site     *site
	http     http.Client
	requests atomic.Int64
	rounds   atomic.Int64 // over all keysets
}

type transitData struct {
	Plaintext  []byte `json:"plaintext,omitempty"`
	Ciphertext string `json:"ciphertext,omitempty"`
}

func (l *steadyLoad) call(verb string, keyset int, in transitData) transitData {
	l.requests.Add(1)
	body, _ := json.Marshal(in)
	var out struct {
		Data   transitData
		Errors []string
	}
	resp, err := l.http.Post(fmt.Sprintf("http://agent/v1/transit/%s/k%d", verb, keyset), "application/json", bytes.NewReader(body))
	if err == nil {
		defer resp.Body.Close()
		err = json.NewDecoder(resp.Body).Decode(&out)
	}
	if err != nil || resp.StatusCode != http.StatusOK {
		l.site.Errorf("%s under k%d: %v %v", verb, keyset, err, out.Errors)
	}
	return out.Data
}

// startLoad runs until stop is called or a request fails.
func (s *site) startLoad(socket string, keysets int) (l *steadyLoad, stop func()) {
	s.await("the agent", func() bool { _, err := os.Stat(s.path(socket)); return err == nil })
	l = &steadyLoad{site: s, http: http.Client{Transport: &http.Transport{DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "unix", s.path(socket))
	}}}}
	ctx, cancel := context.WithCancel(s.Context())
	var group sync.WaitGroup
	group.Go(func() {
		previous := make([]transitData, keysets)
		for i := 0; ctx.Err() == nil && !s.Failed(); i = (i + 1) % keysets {
			if previous[i].Ciphertext != "" && string(l.call("decrypt", i, previous[i]).Plaintext) != "secret" {
				s.Errorf("k%d: wrong plaintext", i)
			}
			if previous[i] = l.call("encrypt", i, transitData{Plaintext: []byte("secret")}); i == keysets-1 {
				l.rounds.Add(1)
			}
			time.Sleep(10 * time.Millisecond)
		}
	})
	return l, func() { cancel(); group.Wait() }
}

// survives runs a step, and then waits until every keyset has been used again.
func (l *steadyLoad) survives(name string, step func()) {
	begun := time.Now()
	step()
	took, target := time.Since(begun), l.rounds.Load()+2
	if l.site.await("the load", func() bool { return l.rounds.Load() >= target || l.site.Failed() }); l.site.Failed() {
		l.site.Fatalf("a request failed during: %s", name)
	}
	l.site.Logf("%s: %v; %d requests so far, none failed", name, took.Round(100*time.Millisecond), l.requests.Load())
}

func replaceLine(old, next string) string {
	return "tae-node cluster replace " + old + " " + next + ".pub --from n1 --leavers-are-gone --timeout 4m"
}

// An agent whose configuration nobody edits serves every request while the cluster changes.
func TestMembershipUnderLoad(t *testing.T) {
	testtier.Long(t)
	t.Parallel()
	keysets := 4
	if testtier.FullSize() {
		keysets = 40
	}
	s := newSite(t)
	s.createKeysets(keysets)
	s.write("plain", "from the first day")
	s.run("tae-client encrypt --keyset k0 -o k0.tae plain")
	s.run("tae-client encrypt --keyset k1 -o k1.tae plain")
	configuration := s.read("app/client.yaml") + s.read("app/cluster.yaml")
	agent := s.start("tae-client agent --socket agent.sock")
	load, stop := s.startLoad("agent.sock", keysets)
	defer stop()

	load.survives("start", func() {})
	load.survives("n3 is lost and replaced", func() {
		s.stopNode("n3", os.Kill)
		s.newMachine("n4")
		s.everywhere(replaceLine("n3", "n4"), "still has valid keys")
		s.start("tae-node doctor --dir n1").expect(0, "replacement: unfinished")
	})
	load.survives("new epochs", func() { s.approve("n4", keysets/2) })
	load.survives("n2 is lost and replaced", func() {
		s.stopNode("n2", os.Kill)
		s.newMachine("n5")
		s.start(replaceLine("n2", "n5")+" --dir n1").expect(2, "--accept-exposure")
		s.everywhere(replaceLine("n2", "n5")+" --accept-exposure", "3 members")
		s.approve("n5", keysets/2)
	})
	load.survives("n4 moves", func() {
		address := s.freeAddress()
		s.everywhere("tae-node cluster set-address n4 "+address, "reloaded")
		s.stopNode("n4", syscall.SIGTERM) // ends the connections to the old address
		s.startNode("n4")
		_, port, _ := net.SplitHostPort(address)
		s.await("the agent to learn the address", func() bool { return strings.Contains(s.read("app/client.yaml.nodes"), "/tcp/"+port) })
	})
	load.survives("the client's key changes", func() { s.changeClientKey(agent) })
	load.survives("n1, the last node in the agent's file, stops", func() { s.stopNode("n1", syscall.SIGTERM) })
	load.survives("its passphrase changes", func() {
		s.run("tae-node passphrase change --dir n1")
		s.startNode("n1")
	})
	load.survives("k1 grows to 3 of 5", func() {
		for _, name := range []string{"n6", "n7"} {
			s.newMachine(name)
			s.everywhere("tae-node cluster add "+name+".pub", "reloaded")
		}
		s.run("tae-node keyset reshare k1 --members n1,n4,n5,n6,n7 --threshold 3 --no-wait --dir n1")
		s.approve("n1", 1)
		s.start("tae-node doctor --dir n7").expect(0, "ok    cluster file")
		s.start("tae-node cluster set-min-threshold 3 --dir n7").expect(2, "would reject")
	})
	s.start("tae-client decrypt --keyset k0 k0.tae").expect(0, "from the first day")
	s.start("tae-client decrypt --keyset k1 k1.tae").expect(0, "from the first day")
	if s.read("app/client.yaml")+s.read("app/cluster.yaml") != configuration {
		t.Error("the agent's configuration changed")
	}
}

// changeClientKey also checks that a volume and a column of the old key stay readable until
// that key is removed.
func (s *site) changeClientKey(agent *siteProcess) {
	url := sqltest.SQLite(s.T)
	sqltest.Exec(s, sqltest.Open(s.T, url), "CREATE TABLE staff (id integer PRIMARY KEY, name text); INSERT INTO staff VALUES (1, 'x')")
	s.run("tae-client column encrypt --column name --type text --index pope --table staff --db " + url)
	s.run("tae-client volume create --size 1MiB disk.vol")
	output := s.run("tae-client keygen -o next.key")
	key := strings.Fields(output[strings.Index(output, "ed25519:"):])[0]
	s.everywhere("tae-node client add-key app "+key, "0.2.0 or older reject")
	s.check(os.Rename(s.path("app/client.key"), s.path("old.key")))
	s.check(os.Rename(s.path("next.key"), s.path("app/client.key")))
	s.check(agent.Process.Signal(syscall.SIGHUP))
	agent.awaitOutput("configuration reloaded")
	s.everywhere("tae-node client retire-key app app/app.pub", "retired key")

	s.write("old.yaml", "{version: 1, cluster: n1/cluster.yaml, key_file: old.key, keyset: k0, timeout: 1s}")
	s.start("tae-client --config old.yaml decrypt k0.tae").expect(10, "")
	s.write("reader.yaml", "{version: 1, cluster: n1/cluster.yaml, key_file: app/client.key, keyset: k0}")
	read := func(code int) {
		s.start("tae-client --config reader.yaml volume export --author app disk.vol -").expect(code, "")
		s.start("tae-client --config reader.yaml column query --where name='x' --table staff --db "+url).expect(code, "")
	}
	read(0)
	s.everywhere("tae-node client remove-key app app/app.pub", key)
	read(12)
}

// Operators disagree, and one is interrupted halfway. A second run finishes.
func TestMembershipReplaceResumes(t *testing.T) {
	testtier.Long(t)
	t.Parallel()
	s := newSite(t)
	s.createKeysets(2)
	s.newMachine("n4")
	s.initNode("n5")
	s.run("tae-node cluster add n4.pub --dir n3")
	before := s.read("n1/cluster.yaml") + s.read("n2/cluster.yaml")
	n1, n2 := s.start(replaceLine("n3", "n4")+" --dir n1"), s.start(replaceLine("n3", "n5")+" --dir n2")
	n1.awaitOutput("n2 disagrees")
	n1.awaitOutput("n4: its operator is not running")
	for _, p := range []*siteProcess{n1, n2} {
		s.check(p.Process.Signal(os.Interrupt))
		p.expect(130, "the files are unchanged")
	}
	if s.read("n1/cluster.yaml")+s.read("n2/cluster.yaml") != before {
		t.Fatal("the files changed")
	}

	n1, n2 = s.start(replaceLine("n3", "n4")+" --dir n1"), s.start(replaceLine("n3", "n4")+" --dir n2")
	s.start("tae-node cluster replace n3 n4.pub --from n1 --timeout 4m --dir n4").expect(2, "--leavers-are-gone")
	s.awaitKeysets("n2", 1, func(k admin.KeysetInfo) bool { return k.Generation == 2 && !admin.Pending(k) })
	s.stopNode("n2", os.Kill)
	n2.expect(1, "run the command again")
	s.startNode("n2")
	for _, p := range []*siteProcess{n1, s.start(replaceLine("n3", "n4") + " --dir n2"), s.start(replaceLine("n3", "n4") + " --dir n4")} {
		p.expect(0, "3 members")
	}
	s.awaitKeysets("n4", 2, func(k admin.KeysetInfo) bool { return k.Serving })
	s.awaitKeysets("n3", 2, func(k admin.KeysetInfo) bool { return k.Kind == keystate.Left })
	s.start(replaceLine("n3", "n4")+" --dir n1").expect(0, "3 members")
	s.run("tae-node audit verify --cluster n1/cluster.yaml.with-n3 n1/audit n2/audit n3/audit n4/audit")
}

// A released client works with the files that the commands write, or they warned and gave a
// remedy that works.
func TestPreviousVersionClusterFile(t *testing.T) {
	old := os.Getenv(previousVar)
	if old == "" {
		t.Skip("needs the programs of an earlier commit in " + previousVar)
	}
	s := newSite(t)
	s.createKeysets(2)
	s.write("plain", "secret")
	s.startFrom(old, "tae-client encrypt --keyset k0 -o k0.tae plain").expect(0, "")
	s.startFrom(old, "tae-client encrypt --keyset k1 -o k1.tae plain").expect(0, "")
	decrypt := func(cluster string, code int, want string) {
		t.Helper()
		s.write("app/cluster.yaml", cluster)
		s.startFrom(old, "tae-client decrypt --keyset k0 k0.tae").expect(code, want)
		s.startFrom(old, "tae-client decrypt --keyset k1 k1.tae").expect(code, want)
	}
	s.newMachine("n4")
	n1, n2 := s.start(replaceLine("n3", "n4")+" --dir n1"), s.start(replaceLine("n3", "n4")+" --dir n2")
	s.run(replaceLine("n3", "n4") + " --dir n4")
	n1.expect(0, "until they get the final cluster file")
	n2.expect(0, "n3 still serves its old shares")
	s.stopNode("n3", os.Kill)
	decrypt(s.read("n1/cluster.yaml"), 0, "secret")

	s.initNode("n5")
	s.everywhere("tae-node cluster add n5.pub", "move that line to its client.yaml")
	decrypt(s.read("n1/cluster.yaml"), 4, "min_threshold")
	const line = "min_threshold: 2\n"
	s.write("app/client.yaml", s.read("app/client.yaml")+line)
	decrypt(strings.Replace(s.read("n1/cluster.yaml"), line, "", 1), 0, "secret")
}

// The client's files are never edited while a cluster grows, loses two nodes and raises its threshold.
func TestMembershipTwoLostNodes(t *testing.T) {
	testtier.Long(t)
	t.Parallel()
	s := newSite(t)
	add := func(name string) {
		s.initNode(name)
		joined := s.run("tae-node cluster join n1/cluster.yaml " + name + ".pub --policy n1/policy.yaml --dir " + name)
		s.everywhere("tae-node cluster add "+name+".pub", joined[strings.Index(joined, "cluster hash"):])
		s.startNode(name)
	}
	add("n4")
	add("n5")
	s.run("tae-node keyset create k0 --suite tae3 --threshold 3 --no-wait --dir n1")
	s.approve("n1", 1)
	s.write("plain", "secret")
	s.run("tae-client status")
	if _, err := os.Stat(s.path("app/client.yaml.keysets")); err == nil {
		t.Error("a keyset was recorded although no quorum has served it")
	}
	s.run("tae-client encrypt -o k0.tae plain")
	recorded := s.read("app/client.yaml.keysets")

	s.run("tae-node client revoke app k*=decrypt --dir n3")
	s.start("tae-client status --json").expect(0, `"missing_rights"`)
	s.start("tae-client doctor").expect(0, "n3 does not let this client decrypt")
	s.stopNode("n4", os.Kill)
	s.stopNode("n5", os.Kill)
	s.start("tae-client status").expect(10, "no quorum to decrypt")
	s.run("tae-node client grant app k*=decrypt --dir n3")

	s.newMachine("n6")
	s.newMachine("n7")
	s.everywhere(replaceLine("n4", "n7")+" n5 n6.pub", "5 members")
	s.start("tae-client decrypt k0.tae").expect(0, "secret")
	if s.read("app/client.yaml.keysets") == recorded || s.read("n7/cluster.yaml") != s.read("n1/cluster.yaml") {
		t.Errorf("the record is unchanged, or the cluster files differ:\n%s\n%s", s.read("n1/cluster.yaml"), s.read("n7/cluster.yaml"))
	}

	s.start("tae-node cluster set-min-threshold 4 --dir n1").expect(2, "must be 2 to 3")
	s.run("tae-node keyset reshare k0 --members n1,n2,n3,n6,n7 --threshold 4 --no-wait --dir n1")
	s.approve("n1", 1)
	s.everywhere("tae-node cluster set-min-threshold 4", "cluster hash")
	s.initNode("n8")
	s.run("tae-node cluster add n8.pub --dir n1")
	s.run("tae-node cluster remove n8 --dir n1")
	if text := s.read("n1/cluster.yaml"); !strings.Contains(text, "min_threshold: 4") {
		t.Errorf("the raised minimum is lost:\n%s", text)
	}

	// The new node cannot know of a keyset whose threshold is below the minimum.
	s.run("tae-node keyset create k1 --threshold 2 --no-wait --dir n1")
	s.approve("n1", 1)
	joined := s.run("tae-node cluster join n1/cluster.yaml n8.pub --policy n1/policy.yaml --dir n8")
	added := s.start("tae-node cluster add n8.pub --dir n1").expect(0, joined[strings.Index(joined, "cluster hash"):])
	s.startNode("n8")
	_, final, _ := strings.Cut(added, "set-min-threshold 2` on the new node, after which all nodes have the hash ")
	s.start("tae-node cluster set-min-threshold 2 --dir n8").expect(0, fmt.Sprintf("cluster hash %-64.64s", final))
}
