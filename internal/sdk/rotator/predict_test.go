package rotator_test

import (
	"bytes"
	"context"
	"encoding/base64"
	"fmt"
	"io"
	"maps"
	"sync"
	"testing"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/testing/armortest"
	"github.com/tae/tae/internal/testing/keysettest"
	"github.com/tae/tae/internal/testing/rotatetest"
	"github.com/tae/tae/internal/testing/testtier"
	"github.com/tae/tae/taetest"
)

// A measuredStore records the lengths that a dry run predicts and that a real one writes.
type measuredStore struct {
	client.MemoryStore
	mu                 sync.Mutex
	predicted, written map[string]int
}

func (s *measuredStore) LimitsLength(string) bool { return true }

func (s *measuredStore) CheckLength(name string, data []byte) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.predicted[name] = len(data)
	return nil
}

func (s *measuredStore) Scan(ctx context.Context, after string, yield func(client.Entry) bool) error {
	return s.List(ctx, after, func(name string) bool {
		e := client.Entry{Name: name}
		var r io.Reader
		if r, e.Version, e.Err = s.Open(ctx, name); e.Err == nil {
			e.Data, e.Err = io.ReadAll(r)
		}
		return yield(e)
	})
}

func (s *measuredStore) ReplaceBatch(_ context.Context, entries []client.Entry) []error {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, e := range entries {
		s.written[e.Name] = len(e.Data)
	}
	return make([]error, len(entries))
}

func TestDryRunPredictsLengths(t *testing.T) {
	testtier.Slow(t)
	forms := []armortest.Form{{Name: "binary", Of: func(o []byte) string { return string(o) }}, armortest.Wrapped[0], armortest.Armored[0],
		{Name: "transit", Of: func(o []byte) string { return "vault:v1:" + base64.StdEncoding.EncodeToString(o) }}}
	for suite, options := range map[string][]taetest.Option{"tae1": nil, "tae3": {taetest.WithTAE3()}} {
		c := taetest.NewCluster(t, 4, 2, options...)
		k := c.Client("app").Keyset("default")
		s := new(measuredStore)
		for i := range 8 { // so that all paths of a tae3 request are equally long
			form := forms[i%len(forms)]
			s.Put(fmt.Sprint(form.Name, i), []byte(form.Of(rotatetest.Encrypt(t, k, "message", make([]byte, i), nil))))
		}
		c.Rotate("default")
		keysettest.Add(c, 4, []string{"app"}, "next")
		cl := c.Client("app")
		tokens := tokenListOf(t, cl.Keyset("default"), headerListOf(t, &s.MemoryStore))
		for method, o := range map[string]client.RotateOptions{"token": {}, "token list": {}, "re-encryption": {Reencrypt: &client.Reencryption{To: cl.Keyset("next")}}} {
			s.predicted, s.written = map[string]int{}, map[string]int{}
			for _, o.DryRun = range []bool{true, false} {
				results := cl.Keyset("default").Rotate(t.Context(), s, o)
				if method == "token list" {
					results = client.ApplyTokens(t.Context(), s, bytes.NewReader(tokens), o)
				}
				if _, err := collectResults(results); err != nil {
					t.Fatal(err)
				}
			}
			exact := suite == "tae1" || o.Reencrypt == nil // otherwise, timing decides which encryptions share a request
			for name, got := range s.predicted {
				if want := s.written[name]; got < want || exact && got != want {
					t.Errorf("%s, %s, %s: predicted %d bytes, wrote %d", suite, method, name, got, want)
				}
			}
			if len(s.predicted) != 8 || len(s.written) != 8 {
				t.Errorf("%s, %s: predicted %v, wrote %v", suite, method, s.predicted, s.written)
			}
		}
	}
}

func TestDryRunPredictsNewFormat(t *testing.T) {
	testtier.Slow(t)
	c := taetest.NewCluster(t, 3, 2)
	settings := map[int]*client.Keyset{1: c.Client("app").Keyset("default"), 2: c.Client("app", client.WithFileFormat(2)).Keyset("default")}
	s := new(measuredStore)
	// Around the ends of a chunk, which begins with 64 other bytes, and of a segment.
	for _, size := range []int{0, 64<<10 - 65, 64<<10 - 64, 64<<10 - 63, 512<<10 - 1, 512 << 10} {
		for _, kind := range []string{"file", "pipe"} {
			s.Put(fmt.Sprint(kind, size), rotatetest.Encrypt(t, settings[1], kind, make([]byte, size), nil))
		}
	}
	s.Put("message", rotatetest.Encrypt(t, settings[1], "message", nil, nil))
	s.Put("format 2", rotatetest.Encrypt(t, settings[2], "file", nil, nil))
	s.Put("armor", []byte(armortest.Armored[0].Of(rotatetest.Encrypt(t, settings[1], "file", nil, nil))))
	for setting, k := range settings {
		for _, mode := range []string{"sealed", "layered"} {
			s.predicted, s.written = map[string]int{}, map[string]int{}
			o := client.RotateOptions{Reencrypt: &client.Reencryption{To: rotatetest.WithMode(t, k, mode), IncludeActive: true}}
			for _, o.DryRun = range []bool{true, false} {
				if _, err := collectResults(k.Rotate(t.Context(), s, o)); err != nil {
					t.Fatal(err)
				}
			}
			if len(s.written) != 15 || !maps.Equal(s.predicted, s.written) {
				t.Errorf("setting %d, %s: predicted %v, wrote %v", setting, mode, s.predicted, s.written)
			}
		}
	}
}
