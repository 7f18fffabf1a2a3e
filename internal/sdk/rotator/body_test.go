package rotator_test

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/testing/must"
	"github.com/tae/tae/protocol"
	"github.com/tae/tae/taetest"
)

// A restore has given these files their size, and has not written every piece yet.
func TestRotationLeavesFileWithGap(t *testing.T) {
	const gap = 64
	for mode, suite := range map[string]taetest.Option{"layered": taetest.WithSeed(1), "sealed": taetest.WithTAE3()} {
		cluster := taetest.NewCluster(t, 3, 2, suite)
		whole := encryptRing(t, cluster.Client("app").Keyset("default"), mode, make([]byte, 3*protocol.ChunkSize), nil)
		cluster.Rotate("default")
		k := cluster.Client("app").Keyset("default")

		for way, rotate := range waysToRotate(t, k, whole) {
			for name, c := range map[string]struct {
				at, zeros int
				age       time.Duration
				refused   bool
			}{
				"within a read":    {at: 9000, zeros: gap, refused: true},
				"across two reads": {at: protocol.ChunkSize - gap/2, zeros: gap, refused: true},
				"at the end":       {at: len(whole) - gap, zeros: gap, age: 23 * time.Hour, refused: true},
				"abandoned":        {at: 9000, zeros: gap, age: 25 * time.Hour},
				"a few zeros":      {at: 9000, zeros: gap / 2},
			} {
				object := bytes.Clone(whole)
				clear(object[c.at:][:c.zeros])
				dir := t.TempDir()
				path := filepath.Join(dir, "upload")
				write(t, object, dir, "upload")
				must.Succeed(t, os.Chtimes(path, time.Time{}, time.Now().Add(-c.age)))

				err := rotate(client.NewDirectory(dir), client.RotateOptions{})
				refused := err != nil && strings.Contains(err.Error(), "gap of zeros")
				stored, readErr := os.ReadFile(path)
				must.Succeed(t, readErr)
				if kept := bytes.Equal(stored, object); refused != c.refused || kept != c.refused {
					t.Errorf("%s, %s, %s: got %v and kept %v, want kept %v", mode, way, name, err, kept, c.refused)
				}
			}
		}
	}
}
