package s3store

import (
	"context"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tae/tae/internal/testing/s3test"
)

// sendHalf sends the first half of a response.
func sendHalf(w http.ResponseWriter, r *http.Request, next http.HandlerFunc) {
	whole := httptest.NewRecorder()
	next(whole, r)
	maps.Copy(w.Header(), whole.Header())
	w.WriteHeader(whole.Code)
	w.Write(whole.Body.Next(whole.Body.Len() / 2))
	w.(http.Flusher).Flush()
}

func TestEachRequestFailsOnce(t *testing.T) {
	for name, fault := range map[string]s3test.Hook{
		"throttled": func(w http.ResponseWriter, _ *http.Request, _ http.HandlerFunc) {
			s3test.Refuse(w, 503, "SlowDown", "")
		},
		"cut off": func(w http.ResponseWriter, r *http.Request, next http.HandlerFunc) {
			if r.Method == http.MethodGet {
				sendHalf(w, r, next)
			}
			panic(http.ErrAbortHandler)
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			fake, data, keys := s3test.StartFake(t), randomBytes(minPartSize), []string{"a", "b", "c", "d", "e"}
			for _, key := range keys {
				fake.Set(key, []byte(key), nil)
			}
			fake.Set("a", data, nil)
			var seen sync.Map
			fake.Intercept(func(w http.ResponseWriter, r *http.Request, next http.HandlerFunc) {
				byteRange := r.Header.Get("Range")
				if _, again := seen.LoadOrStore(r.Method+r.RequestURI+byteRange[:min(len(byteRange), len("bytes=0"))], true); again {
					next(w, r)
				} else {
					fault(w, r, next)
				}
			})
			warnings := 0
			s := open(t, fake.Server, Config{Warn: func(error) { warnings++ }})
			wantError(t, appendMark(t.Context(), s, "a"), "")
			wantData(t, fake.Objects()["a"].Data, data, "!")
			if got := names(t, s); !slices.Equal(got, keys) || warnings != 1 {
				t.Errorf("listed %q with %d warnings", got, warnings)
			}
		})
	}
}

func TestLostResponseDoesNotWriteTwice(t *testing.T) {
	fake := s3test.StartFake(t)
	fake.Set("k", []byte("old"), nil)
	var lost atomic.Bool
	fake.Intercept(func(w http.ResponseWriter, r *http.Request, next http.HandlerFunc) {
		if next(w, r); r.Method == http.MethodPut && s3test.Key(r) == "k" && !lost.Swap(true) {
			panic(http.ErrAbortHandler)
		}
	})
	wantError(t, appendMark(t.Context(), open(t, fake.Server, Config{}), "k"), "changed meanwhile")
	wantData(t, fake.Get(t, "k"), nil, "old!")
}

func TestStalledDownloadEndsWithoutTruncating(t *testing.T) {
	fake, data := s3test.StartFake(t), randomBytes(headSize+1)
	fake.Set("k", data, nil)
	s := open(t, fake.Server, Config{})
	src, _, err := s.Open(t.Context(), "k")
	wantError(t, err, "")
	s.retry.patience = 20 * time.Millisecond
	var requests atomic.Int64
	fake.Intercept(func(w http.ResponseWriter, r *http.Request, next http.HandlerFunc) {
		requests.Add(1)
		sendHalf(w, r, next)
		<-r.Context().Done()
	})
	_, err = io.ReadAll(src)
	wantError(t, err, "download was interrupted")

	requests.Store(0)
	if wantError(t, appendMark(t.Context(), s, "k"), "S3 unavailable"); requests.Load() > 1 {
		t.Errorf("the next object waited again, for %d requests", requests.Load())
	}
	wantData(t, fake.Objects()["k"].Data, data, "")
}

func TestDownloadNeverMixesVersions(t *testing.T) {
	fake := s3test.StartFake(t)
	s := open(t, fake.Server, Config{})
	for _, newer := range [][]byte{make([]byte, 2*headSize), []byte("short"), nil} {
		fake.Set("k", randomBytes(2*headSize), nil)
		src, _, err := s.Open(t.Context(), "k")
		wantError(t, err, "")
		fake.Set("k", newer, nil)
		_, err = io.ReadAll(src)
		wantError(t, err, "changed meanwhile")
	}
	wantError(t, appendMark(t.Context(), s, "k"), "does not exist")
}

func TestKeyThatIsDeletedAndRecreatedIsRead(t *testing.T) {
	fake := s3test.StartFake(t)
	fake.Intercept(func(w http.ResponseWriter, r *http.Request, next http.HandlerFunc) {
		if r.URL.Query().Has("list-type") {
			fake.Set("k", []byte("again"), nil)
		}
		next(w, r)
	})
	wantError(t, appendMark(t.Context(), open(t, fake.Server, Config{}), "k"), "")
	wantData(t, fake.Get(t, "k"), nil, "again!")
}

func TestIncompleteListingIsAnError(t *testing.T) {
	fake := s3test.StartFake(t)
	for _, key := range oddKeys {
		fake.Set(key, []byte("x"), nil)
	}
	s := open(t, fake.Server, Config{})
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	wantError(t, s.List(ctx, "", func(string) bool { cancel(); return true }), "canceled")
	s.retry.patience = time.Millisecond
	wantError(t, s.List(t.Context(), "", func(string) bool {
		fake.Intercept(func(w http.ResponseWriter, _ *http.Request, _ http.HandlerFunc) {
			s3test.Refuse(w, 503, "SlowDown", "")
		})
		return true
	}), "SlowDown")
}

func TestHungServerDoesNotCostATimeoutPerObject(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, requests := retrier{patience: patience, warn: func(error) {}}, 0
		for range 100 {
			wantError(t, r.do(t.Context(), "open", func(context.Context) error {
				requests++
				time.Sleep(patience)
				return errInterrupted
			}), "S3 unavailable")
		}
		if requests != 2 {
			t.Errorf("%d requests, want 2", requests)
		}
		time.Sleep(patience)
		wantError(t, r.do(t.Context(), "open", func(context.Context) error { return nil }), "")
	})
}
