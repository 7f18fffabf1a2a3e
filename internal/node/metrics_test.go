package node

import (
	"crypto/rand"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tae/tae/internal/base/osutil"
	"github.com/tae/tae/protocol"
)

// series are the sample names and labels that the metrics have.
func (m *Metrics) series(t *testing.T) (list []string) {
	t.Helper()
	families, err := m.registry.Gather()
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range families {
		for _, s := range f.GetMetric() {
			labels := f.GetName()
			for _, l := range s.GetLabel() {
				labels += " " + l.GetName() + "=" + l.GetValue()
			}
			list = append(list, labels)
		}
	}
	slices.Sort(list)
	return list
}

// Clients cannot create new series of metrics.
func TestMetricLabelsAreClosed(t *testing.T) {
	m := NewMetrics("test")
	m.resolve(map[protocol.KeysetID]string{{1}: "orders"})
	before := m.series(t)
	for i := range 20_000 {
		req := make([]byte, i%200)
		_, _ = rand.Read(req)
		if len(req) > 1 && i%3 > 0 {
			req[0], req[1] = 1, byte(i%5) // a request on objects, of a keyset that is not here
		}
		answer := []byte{1, byte(i)}
		m.note(req, answer[:i%3], time.Duration(i))
	}
	if after := m.series(t); !slices.Equal(before, after) {
		t.Errorf("%d series became %d", len(before), len(after))
	}
	for _, s := range before {
		if strings.Contains(s, "keyset=") && !strings.Contains(s, "keyset=orders") && !strings.Contains(s, "keyset=unknown") {
			t.Errorf("unexpected %s", s)
		}
	}
	// The control: a keyset of the node does add series, so that the comparison above can fail.
	m.resolve(map[protocol.KeysetID]string{{1}: "orders", {2}: "payments"})
	if slices.Equal(before, m.series(t)) {
		t.Error("a new keyset has no series")
	}
}

func TestAuditDiskMetric(t *testing.T) {
	m, dir := NewMetrics("test"), t.TempDir()
	m.WatchAuditDisk(dir)
	_, known := osutil.FreeBytes(dir)
	if shown := strings.Contains(strings.Join(m.series(t), " "), "tae_audit_disk_free_bytes"); shown != known {
		t.Errorf("the system reports free space: %v; the metric exists: %v", known, shown)
	}
}

// decryptOfSeven are metrics that know a keyset, and a request to decrypt seven items under it.
func decryptOfSeven() (*Metrics, []byte) {
	m := NewMetrics("test")
	id := protocol.KeysetID{1}
	m.resolve(map[protocol.KeysetID]string{id: "orders"})
	req := append([]byte{1, byte(protocol.OpDecrypt), 1, 1, 0}, id[:]...)
	req = append(req, 0, 1, 0, 1, 0, 0, 0, 0, 0, 0, 7)
	return m, req
}

func TestMetricsCount(t *testing.T) {
	m, req := decryptOfSeven()
	m.note(req, []byte{1, byte(protocol.CodeOK)}, time.Millisecond)
	m.note(req, []byte{1, byte(protocol.CodeBusy)}, time.Millisecond)
	m.note(req, []byte{1, byte(protocol.CodeBadProof)}, time.Millisecond)
	m.AuditFailed()
	m.resolve(map[protocol.KeysetID]string{{1}: "orders"}) // keeps what was counted
	m.note(req, []byte{1, byte(protocol.CodeOK)}, time.Millisecond)
	families, err := m.registry.Gather()
	if err != nil {
		t.Fatal(err)
	}
	got := map[string]float64{}
	for _, f := range families {
		for _, s := range f.GetMetric() {
			key := f.GetName()
			for _, l := range s.GetLabel() {
				key += " " + l.GetValue()
			}
			got[key] = s.GetCounter().GetValue()
		}
	}
	for key, want := range map[string]float64{
		"tae_requests_total orders decrypt ok": 2, "tae_requests_total orders decrypt busy": 1, "tae_requests_total orders decrypt proof": 1,
		"tae_items_total orders decrypt": 14, "tae_throttled_total decrypt": 1, "tae_audit_failures_total": 1, "tae_requests_total unknown decrypt ok": 0,
	} {
		if v, ok := got[key]; !ok || v != want {
			t.Errorf("%s: %v (there: %v), want %v", key, v, ok, want)
		}
	}
}

func TestMetricsDoNotAllocate(t *testing.T) {
	m, req := decryptOfSeven()
	answer := []byte{1, 0}
	if n := testing.AllocsPerRun(1000, func() { m.note(req, answer, time.Millisecond) }); n != 0 {
		t.Errorf("%v allocations per request", n)
	}
}

func BenchmarkMetricsNote(b *testing.B) {
	m, req := decryptOfSeven()
	answer := []byte{1, 0}
	b.ReportAllocs()
	for b.Loop() {
		m.note(req, answer, time.Millisecond)
	}
}

func TestManyKeysetsHaveOnlyUsedSeries(t *testing.T) {
	m, names := NewMetrics("test"), map[protocol.KeysetID]string{}
	for i := range byte(maxZeroedKeysets + 1) {
		names[protocol.KeysetID{i}] = protocol.KeysetID{i}.String()
	}
	m.resolve(names)
	m.requestCounter((*m.keysets.Load())[protocol.KeysetID{7}], 0, resultOK).Inc()
	if got := m.requests.DeletePartialMatch(map[string]string{"op": opNames[0]}); got != len(resultNames)+1 {
		t.Errorf("%d series, want those of unknown keysets and one more", got)
	}
}
