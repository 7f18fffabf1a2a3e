package migrate

import (
	"context"
	"errors"
	"fmt"
	"math"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestRetryAfterIsWaitedFor(t *testing.T) {
	migration, err := vaultAt("https://v", "token", "")
	if err != nil {
		t.Fatal(err)
	}
	agent, err := NewForwarder(migration.cfg)
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		vault  *Vault
		header string
		want   time.Duration
	}{
		{migration, "", 0},
		{migration, "soon", 0},
		{migration, "-1", 0},
		{migration, "0", time.Second},
		{migration, "34", 35 * time.Second},
		{migration, "86400", 2 * time.Minute},
		{migration, "Sat, 01 Jan 2000 00:00:09 GMT", 10 * time.Second}, // the simulated clock starts on that day
		{agent.vault, "34", 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			begun := time.Now()
			refusal := withRetryAfter(errors.New("busy"), http.Header{"Retry-After": {c.header}}, begun)
			if err := c.vault.waitAsTold(t.Context(), refusal); err != nil || time.Since(begun) != c.want {
				t.Errorf("Retry-After %q: waited %v with %v, want %v", c.header, time.Since(begun), err, c.want)
			}
		})
	}
}

func TestMigrationWaitsAsTold(t *testing.T) {
	f := newFixture(t)
	vault := f.serve(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Retry-After", "60")
		http.Error(w, `{"errors":["rate limit quota exceeded"]}`, http.StatusTooManyRequests)
	})
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	vault.cfg.Waiting = func(time.Duration) { interrupt() }
	if err := vault.decrypt(ctx, []*value{{old: []byte(mockSeal("m", ""))}}); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v, want a wait that the interrupt ends", err)
	}
}

func TestRedirectIsRetriedButNotFollowed(t *testing.T) {
	f := newFixture(t)
	elsewhere := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { t.Error("the token has reached another host") }))
	defer elsewhere.Close()
	var requests atomic.Int64
	m := f.migration(func(w http.ResponseWriter, r *http.Request) {
		if requests.Add(1) == 1 {
			http.Redirect(w, r, elsewhere.URL+r.URL.Path, http.StatusTemporaryRedirect)
		} else {
			f.vault(w, r)
		}
	})
	if _, err := f.lines(m, oneLine, nil); err != nil || m.Summary.Migrated != 1 || requests.Load() != 2 {
		t.Errorf("got %v and %v after %d requests, want success after 2", m.Summary, err, requests.Load())
	}
}

func TestPace(t *testing.T) {
	for _, c := range []struct {
		rate  float64
		step  int
		delay time.Duration // of the second step
	}{
		{0, batchItems, 0}, {math.Inf(1), batchItems, 0}, {0.5, 1, 2 * time.Second}, {2, 2, time.Second}, {1024, batchItems, time.Second / 4},
	} {
		pace, now := newPace(c.rate), time.Unix(1e9, 0)
		first := pace.ReserveN(now, pace.Burst()).DelayFrom(now)
		if second := pace.ReserveN(now, pace.Burst()).DelayFrom(now); pace.Burst() != c.step || first != 0 || second != c.delay {
			t.Errorf("rate %v: got steps of %d after %v and %v, want %d and %v", c.rate, pace.Burst(), first, second, c.step, c.delay)
		}
	}
}

func TestUnconfirmedContextWarnsOnce(t *testing.T) {
	f := newFixture(t)
	in := strings.Repeat(fmt.Sprintf("{\"c\":%q,\"context\":\"YQ==\"}\n", mockSeal("m", "a")), 2)
	notDerived := func(w http.ResponseWriter, r *http.Request) {
		recorder := httptest.NewRecorder()
		f.vault(recorder, r)
		fmt.Fprint(w, strings.ReplaceAll(recorder.Body.String(), `"","error":"authentication failed"`, `"bQ=="`))
	}
	for name, c := range map[string]struct {
		vault    http.HandlerFunc
		warnings int
	}{"derived": {f.vault, 0}, "not derived": {notDerived, 1}} {
		f.decrypted.Store(0)
		m, warnings := f.configured(c.vault, Config{})
		if _, err := f.lines(m, in, nil); err != nil || m.Summary.Migrated != 2 || len(*warnings) != c.warnings || f.decrypted.Load() != 3 {
			t.Errorf("%s: got %v, %v and %q after %d decryptions", name, m.Summary, err, *warnings, f.decrypted.Load())
		}

		m, warnings = f.configured(func(w http.ResponseWriter, r *http.Request) {
			if strings.Contains(r.URL.Path, "/encrypt/") {
				f.bothWays(w, r)
			} else {
				c.vault(w, r)
			}
		}, Config{Reverse: true})
		if _, err := f.lines(m, f.converted(in), nil); err != nil || m.Summary.Migrated != 2 || len(*warnings) != c.warnings {
			t.Errorf("%s, reverse: got %v, %v and %q", name, m.Summary, err, *warnings)
		}
	}
}
