package ledger

import (
	"testing"

	"github.com/tae/tae/internal/disk"
	"github.com/tae/tae/internal/testing/must"
)

func TestVouchedCount(t *testing.T) {
	for name, test := range map[string]struct {
		reported  []uint32
		threshold int
		want      uint32
	}{
		"no report":                    {nil, 2, 0},
		"one report alone":             {[]uint32{1000}, 2, 0},
		"one false report":             {[]uint32{0, 1000, 0}, 2, 0},
		"a false report and true ones": {[]uint32{12, 1000, 7}, 2, 12},
		"a false zero":                 {[]uint32{12, 0, 7}, 2, 7},
		"equal reports":                {[]uint32{12, 12}, 2, 12},
		"two false reports of four":    {[]uint32{1000, 3, 999, 5}, 3, 5},
		"two false reports alone":      {[]uint32{1000, 1000}, 3, 0},
		"threshold 1":                  {[]uint32{3, 9}, 1, 9},
	} {
		if got := vouchedCount(test.reported, test.threshold); got != test.want {
			t.Errorf("%s: got %d, want %d", name, got, test.want)
		}
	}
}

// A node asks again until its start is confirmed, which must give no member a second vote.
func TestMemberVouchesOnce(t *testing.T) {
	l := Open(disk.NewSim())
	reports := l.NewReports(ledgerCert)
	defer reports.Close()
	m := members{2: reporting(1000), 3: reporting(5)}

	for range 3 {
		must.Succeed(t, reports.Fetch(t.Context(), m, 2))
	}
	if got := l.entries(); len(got) != 0 || l.held.byPlace[2] != 1 {
		t.Fatalf("stored %v and holds %d counts, want none and 1", got, l.held.byPlace[2])
	}

	must.Succeed(t, reports.Fetch(t.Context(), m, 3))
	if got := l.entries(); len(got) != 1 || got[0].count != 5 {
		t.Errorf("got %v, want the count 5", got)
	}
}

func TestClosedReportsHoldNothing(t *testing.T) {
	l := Open(disk.NewSim())
	reports := l.NewReports(ledgerCert)
	reports.Close()

	pages := 0
	must.Succeed(t, reports.Fetch(t.Context(), members{2: endless(ledgerPage, &pages)}, 2))
	if pages != 1 || l.held.byPlace[2] != 0 {
		t.Errorf("asked for %d pages and holds %d counts, want 1 and none", pages, l.held.byPlace[2])
	}
}
