package kms

import (
	"bytes"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/tae/tae/taetest"
)

const lostSeed = "the seed in use no longer decrypts; restart no API server"

// restart returns a plugin with a new client, as a new process has, and its warnings.
func restart(c *taetest.Cluster, seedFile string) (*Plugin, *bytes.Buffer) {
	warnings := new(bytes.Buffer)
	log := slog.New(slog.NewTextHandler(warnings, &slog.HandlerOptions{Level: slog.LevelWarn}))
	p := &Plugin{Keyset: c.Client("app").Keyset("default"), Log: log}
	p.KeepSeedIn(seedFile)
	return p, warnings
}

func requireHealthy(t *testing.T, p *Plugin) (keyID string) {
	t.Helper()
	s, err := p.Status(t.Context(), nil)
	if err != nil {
		t.Fatal(err)
	}
	return s.KeyId
}

func requireLostSeed(t *testing.T, p *Plugin) {
	t.Helper()
	if _, err := p.Status(t.Context(), nil); status.Code(err) != codes.FailedPrecondition || !strings.Contains(err.Error(), lostSeed) {
		t.Fatalf("got %v, want the loss of the seed", err)
	}
}

func TestHealthFollowsTheSeedInUse(t *testing.T) {
	for name, suite := range suites {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c, file := taetest.NewCluster(t, 3, 2, suite...), filepath.Join(t.TempDir(), "seed")
				restore := backUp(c)
				c.Rotate("default")
				p, _ := restart(c, file)
				inUse := encrypt(t, p, codes.OK)
				p, warnings := restart(c, file)
				requireHealthy(t, p)
				if warnings.Len() > 0 {
					t.Errorf("an ordinary restart warns: %s", warnings)
				}

				// The rescue needs a healthy plugin under the restored epoch.
				restore()
				p, _ = restart(c, file)
				requireHealthy(t, p)

				c.Rotate("default")
				p, _ = restart(c, file)
				requireLostSeed(t, p)
				control, _ := restart(c, file+".absent")
				if id := requireHealthy(t, control); id != inUse.KeyId || opens(t, control, inUse) {
					t.Errorf("a plugin without the file reports %s, want the ID of the lost seed, %s", id, inUse.KeyId)
				}

				c.Rotate("default")
				if id := requireHealthy(t, p); id == inUse.KeyId || id != encrypt(t, p, codes.OK).KeyId {
					t.Errorf("got the key ID %s after the next epoch", id)
				}
				requireHealthy(t, p)
			})
		})
	}
}

// Other shares of the same keys, and a missing node, are no loss.
func TestSeedOutlivesAReshare(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := taetest.NewCluster(t, 3, 2, taetest.WithTAE3())
		p, _ := restart(c, filepath.Join(t.TempDir(), "seed"))
		inUse := encrypt(t, p, codes.OK)
		c.Reshare("default", 2, 1, 2, 3)
		c.Stop(1)
		if id := requireHealthy(t, p); id != inUse.KeyId {
			t.Errorf("got the key ID %s, want %s", id, inUse.KeyId)
		}
	})
}

func TestSeedFileHoldsTheWholeObject(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		file := filepath.Join(t.TempDir(), "seed")
		p, _ := restart(taetest.NewCluster(t, 8, 5), file)
		stored := encrypt(t, p, codes.OK)
		overflow := stored.Annotations[overflowKey]
		if got, err := os.ReadFile(file); err != nil || len(overflow) == 0 || !bytes.Equal(got, slices.Concat(stored.Ciphertext, overflow)) {
			t.Errorf("got %d bytes and %v, want %d and %d bytes", len(got), err, len(stored.Ciphertext), len(overflow))
		}
	})
}

func TestUnreadableSeedFileIsReplaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := taetest.NewCluster(t, 3, 2)
		file := filepath.Join(t.TempDir(), "seed")
		p, _ := restart(c, file)
		object := encrypt(t, p, codes.OK).Ciphertext
		for name, content := range map[string][]byte{
			"empty":     nil,
			"text":      []byte("no object"),
			"cut short": object[:20],
			"too large": slices.Concat(object, make([]byte, maxObject+1-len(object))),
		} {
			if err := os.WriteFile(file, content, 0o600); err != nil {
				t.Fatal(err)
			}
			p, warnings := restart(c, file)
			requireHealthy(t, p)
			if !strings.Contains(warnings.String(), file) {
				t.Errorf("%s: no warning names the file: %s", name, warnings)
			}

			stored := encrypt(t, p, codes.OK)
			if p, warnings = restart(c, file); warnings.Len() > 0 || p.last.under(stored.KeyId) == nil {
				t.Errorf("%s: the next seed has not replaced the file: %s", name, warnings)
			}
		}
	})
}

// A missing directory stands for a read-only one, which would not stop root.
func TestServesWithoutAWritableSeedFile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := taetest.NewCluster(t, 3, 2)
		restore := backUp(c)
		c.Rotate("default")
		p, warnings := restart(c, filepath.Join(t.TempDir(), "absent", "seed"))
		if !opens(t, p, encrypt(t, p, codes.OK)) || !strings.Contains(warnings.String(), "cannot store the wrapped seed") {
			t.Errorf("want a seed that opens, and a warning: %s", warnings)
		}
		requireHealthy(t, p)

		restore()
		c.Rotate("default")
		requireLostSeed(t, p)
	})
}
