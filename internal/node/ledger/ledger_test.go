package ledger

import (
	"bytes"
	"errors"
	"testing"
	"time"

	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/internal/disk"
	"github.com/tae/tae/internal/node/policy"
	"github.com/tae/tae/internal/node/store"
	"github.com/tae/tae/protocol"
)

var ledgerCert = &protocol.Certificate{Terms: protocol.Terms{Keyset: protocol.KeysetID{1}, N: 3, T: 2}}

func clientNumber(i byte) (k protocol.ClientKey) { k[0] = i; return k }

func spendOne(t *testing.T, l *Ledger, client byte, object byte) int {
	t.Helper()
	left, err := l.Spend(ledgerCert, clientNumber(client), []protocol.Identity{{object}})
	if err != nil {
		t.Fatal(err)
	}
	return left[0]
}

// The counts end at a client's share and at the object's limit. They survive a restart,
// and continue when the operator allows more.
func TestLedgerCounts(t *testing.T) {
	all, each := protocol.DecryptionLimits(3, 2)
	if all != 500 || each != 125 {
		t.Fatalf("limits %d and %d", all, each)
	}
	d := disk.NewSim()
	l := Open(d)
	for c := byte(1); c <= 4; c++ {
		for i := range each {
			if left := spendOne(t, l, c, 7); left != min(each-i-1, all-int(c-1)*each-i-1) {
				t.Fatalf("client %d, decryption %d: %d left", c, i, left)
			}
			if i == each/2 {
				l = Open(d) // a restart
			}
		}
		if left := spendOne(t, l, c, 7); left != -1 {
			t.Errorf("client %d: %d left after its share", c, left)
		}
	}
	if left := spendOne(t, l, 5, 7); left != -1 {
		t.Errorf("a fifth client has %d left of the object's share", left)
	}
	if left := spendOne(t, l, 5, 8); left != each-1 {
		t.Errorf("another object: %d left", left)
	}
	if err := l.Grant(&ledgerCert.Terms, protocol.Identity{7}, 2); err != nil {
		t.Fatal(err)
	}
	l = Open(d)
	for want := 1; want >= -1; want-- {
		if left := spendOne(t, l, 1, 7); left != want {
			t.Errorf("after two more were allowed: %d left, want %d", left, want)
		}
	}
	// Twice in one request counts twice.
	left, err := l.Spend(ledgerCert, clientNumber(1), []protocol.Identity{{9}, {9}, {10}})
	if err != nil || left[0] != each-1 || left[1] != each-2 || left[2] != each-1 {
		t.Errorf("one request: %v %v", left, err)
	}
}

func TestKeysOfOneClientShareItsBudget(t *testing.T) {
	_, each := protocol.DecryptionLimits(3, 2)
	l := Open(disk.NewSim())
	spendOne(t, l, 1, 7) // before the key is retired
	cluster := &config.Cluster{
		Clients:    map[string]config.PublicKey{"app": {2}, "other": {4}},
		ClientKeys: map[string]config.ClientKeys{"app": {Retired: []config.PublicKey{{1}}, Additional: []config.PublicKey{{3}}}},
	}
	l.OtherKeys = policy.NewGate(policy.NewRules(cluster, new(config.Policy)), time.Now).OtherKeys
	for _, step := range []struct{ key, used byte }{{2, 2}, {3, 3}, {2, 4}, {4, 1}} {
		if used := each - spendOne(t, l, step.key, 7); used != int(step.used) {
			t.Errorf("key %d: %d used, want %d", step.key, used, step.used)
		}
	}
}

// Whatever a crash leaves of the ledger, all decryptions that were answered are counted.
func TestLedgerCrash(t *testing.T) {
	_, each := protocol.DecryptionLimits(3, 2)
	for _, tail := range []struct{ cut, zeros int }{{1, 0}, {40, 0}, {88, 0}, {0, 5}, {0, 1000}, {40, 1000}} {
		cut := tail.cut
		d := disk.NewSim()
		l := Open(d)
		for range 10 {
			spendOne(t, l, 1, 7)
		}
		b, err := d.ReadFile(ledgerFile)
		if err != nil {
			t.Fatal(err)
		}
		torn := append(append(bytes.Clone(b), b[len(b)-ledgerEntry:][:cut]...), make([]byte, tail.zeros)...)
		if err := d.WriteFileAtomic(ledgerFile, torn, 0o600); err != nil {
			t.Fatal(err)
		}
		l = Open(d)
		if left := spendOne(t, l, 1, 7); left != each-11 {
			t.Errorf("cut after %+v: %d left", tail, left)
		}
		if left := spendOne(t, Open(d), 1, 7); left != each-12 {
			t.Errorf("cut after %+v, again: %d left", tail, left)
		}
	}
	// An answer whose count is not durable does not leave the node. It is counted once
	// that is possible.
	d := disk.NewSim()
	l := Open(d)
	spendOne(t, l, 1, 7)
	d.CrashAfter(1)
	if left, err := l.Spend(ledgerCert, clientNumber(1), []protocol.Identity{{7}}); err == nil {
		t.Errorf("answered without a durable count: %v", left)
	}
}

// A damaged ledger counts nothing and answers nothing, and says what to do.
func TestLedgerDamaged(t *testing.T) {
	d := disk.NewSim()
	l := Open(d)
	for range 5 {
		spendOne(t, l, 1, 7)
	}
	b, _ := d.ReadFile(ledgerFile)
	b[len(ledgerMagic)+20] ^= 1
	b = append(b, make([]byte, 200)...)
	if err := d.WriteFileAtomic(ledgerFile, b, 0o600); err != nil {
		t.Fatal(err)
	}
	l = Open(d)
	if _, err := l.Spend(ledgerCert, clientNumber(1), []protocol.Identity{{7}}); !errors.Is(err, store.ErrDamaged) {
		t.Errorf("got %v", err)
	}
	if err := l.Grant(&ledgerCert.Terms, protocol.Identity{}, 1); !errors.Is(err, store.ErrDamaged) {
		t.Errorf("got %v", err)
	}
}

// Many lines of one object become few at a start.
func TestLedgerShrinks(t *testing.T) {
	d := disk.NewSim()
	l := Open(d)
	for range 100 {
		spendOne(t, l, 1, 7)
	}
	l = Open(d)
	spendOne(t, l, 1, 7)
	b, _ := d.ReadFile(ledgerFile)
	_, each := protocol.DecryptionLimits(3, 2)
	if len(b) != len(ledgerMagic)+2*ledgerEntry || spendOne(t, Open(d), 1, 7) != each-102 {
		t.Errorf("%d bytes", len(b))
	}
}

// A member that lost its counts takes higher ones, and never a lower one.
func TestLedgerMerge(t *testing.T) {
	_, each := protocol.DecryptionLimits(3, 2)
	other, l := Open(disk.NewSim()), Open(disk.NewSim())
	for i := range 40 {
		spendOne(t, other, byte(1+i%2), 7)
		spendOne(t, other, 1, byte(10+i))
	}
	for range 30 {
		spendOne(t, l, 1, 7)
	}
	var after []byte
	for pages := 0; ; pages++ {
		page := other.pageOf(ledgerCert.Keyset, after)
		if len(page) == 0 || pages > 3 {
			break
		}
		if err := l.merge(page); err != nil {
			t.Fatal(err)
		}
		after = page[len(page)-1].place()
	}
	for client, want := range map[byte]int{1: each - 31, 2: each - 21} {
		if left := spendOne(t, l, client, 7); left != want {
			t.Errorf("client %d: %d left, want %d", client, left, want)
		}
	}
	if left := spendOne(t, l, 1, 12); left != each-2 {
		t.Errorf("%d left", left)
	}
	if page := other.pageOf(protocol.KeysetID{9}, nil); len(page) != 0 {
		t.Error("another keyset's counts are reported")
	}
}

func FuzzLedger(f *testing.F) {
	d := disk.NewSim()
	l := Open(d)
	for i := range 4 {
		if _, err := l.Spend(ledgerCert, clientNumber(byte(i)), []protocol.Identity{{7}, {byte(i)}}); err != nil {
			f.Fatal(err)
		}
	}
	if err := l.Grant(&ledgerCert.Terms, protocol.Identity{7}, 3); err != nil {
		f.Fatal(err)
	}
	b, err := d.ReadFile(ledgerFile)
	if err != nil {
		f.Fatal(err)
	}
	f.Add(b)
	f.Add(b[:len(b)-5])
	f.Add([]byte(ledgerMagic))
	f.Fuzz(func(t *testing.T, b []byte) {
		d := disk.NewSim()
		if err := d.WriteFileAtomic(ledgerFile, b, 0o600); err != nil {
			t.Fatal(err)
		}
		l := Open(d)
		left, err := l.Spend(ledgerCert, clientNumber(1), []protocol.Identity{{7}})
		if l.err != nil {
			if err == nil {
				t.Error("a damaged ledger answers")
			}
			return
		}
		if err != nil {
			t.Fatal(err)
		}
		// What it says holds after a restart.
		again, err := Open(d).Spend(ledgerCert, clientNumber(1), []protocol.Identity{{7}})
		if err != nil || left[0] >= 0 && again[0] != max(left[0]-1, -1) || left[0] < 0 && again[0] != -1 {
			t.Errorf("%v, then %v: %v", left, again, err)
		}
	})
}
