package retire

import (
	"fmt"
	"testing"
	"time"
)

func TestTallyWaits(t *testing.T) {
	now := time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)
	member := func(waits ...listedWait) response {
		return response{observation: observation{Listing: &listing{Waits: append([]listedWait{}, waits...)}}}
	}
	runs := func(left time.Duration) response { return member(listedWait{Epoch: 1, State: waitRuns, Left: left}) }
	in := func(state waitState) response { return member(listedWait{Epoch: 1, State: state}) }
	withoutWaits := response{observation: observation{Listing: new(listing)}}
	for name, c := range map[string]struct {
		responses []response
		deleters  []int
		want      string
	}{
		"no wait runs":       {[]response{member(), in(waitHeld), in(waitDone)}, nil, ""},
		"of another epoch":   {[]response{member(listedWait{Epoch: 2, State: waitRuns})}, nil, ""},
		"the first end":      {[]response{member(), runs(2 * time.Hour), runs(time.Hour)}, nil, "1h0m0s: waiting on n2, n3; no order on n1"},
		"a negative rest":    {[]response{runs(-time.Hour)}, nil, "0s: waiting on n1"},
		"the other states":   {[]response{runs(0), in(waitDone), in(waitHeld), in(waitCancelled)}, nil, "0s: waiting on n1; done on n2; on hold on n3; stopped by the operator of n4"},
		"silence is no word": {[]response{runs(0), {err: errUnreachable}, withoutWaits, in("new")}, nil, "0s: waiting on n1; no word from n2, n3, n4"},
		"a deleter":          {[]response{runs(0), {}}, []int{2}, "0s: waiting on n1; done on n2"},
	} {
		for i := range c.responses {
			c.responses[i].name = fmt.Sprint("n", i+1)
		}
		got := ""
		if w := tallyWaits(c.responses, c.deleters, 1, now); w != nil {
			got = fmt.Sprint(w.Earliest.Sub(now), ": ", w)
		}
		if got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestDeletionIsDueAtTheNextEndOfAWait(t *testing.T) {
	var responses []response
	for _, left := range []time.Duration{0, 2 * time.Hour, time.Hour} {
		responses = append(responses, response{observation: observation{Listing: &listing{Waits: []listedWait{{State: waitRuns, Left: left}}}}})
	}
	now := time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)
	if got := tallyWaits(responses, nil, 0, now).Earliest.Sub(now); got != time.Hour {
		t.Errorf("got %v, want an hour", got)
	}
}
