package rotation

import (
	"encoding/base64"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/tae/tae/internal/testing/e2e"
)

// embedInText turns each object into a transit value at the end of 32 KiB of YAML. The other
// values are prose, base64, and the base64 of Vault's own ciphertexts, which begins as Pulumi's keys do.
func (p *passBench) embedInText(b *testing.B) {
	files, err := filepath.Glob(filepath.Join(p.dir, "data", "*"))
	e2e.OrFatal(b, err)
	if len(files) == 0 {
		b.Fatal("no objects")
	}
	random, noise, encode := rand.NewChaCha8([32]byte{}), make([]byte, 60), base64.StdEncoding.EncodeToString
	for _, file := range files {
		object, err := os.ReadFile(file)
		e2e.OrFatal(b, err)
		text := fmt.Appendf(nil, "encryptedkey: %s\n", encode([]byte("vault:v1:"+encode(noise))))
		for i := 0; len(text) < 32<<10; i++ {
			_, _ = random.Read(noise)
			text = fmt.Appendf(text, "service%d:\n  description: takes the orders of the shop and ships them\n  digest: %s\n", i, encode(noise))
		}
		e2e.OrFatal(b, os.WriteFile(file, fmt.Appendf(text, "key: vault:v1:%s\n", encode(object)), 0o600))
	}
}

// BenchmarkTextPassAgainstPrevious is BenchmarkPassAgainstPrevious for 1,000 text files.
func BenchmarkTextPassAgainstPrevious(b *testing.B) {
	const files = 1000
	if os.Getenv(e2e.PreviousVar) == "" {
		b.Skip("needs the programs of an earlier commit in " + e2e.PreviousVar)
	}
	before, now := newPassBench(b, os.Getenv(e2e.PreviousVar), files), newPassBench(b, e2e.Bin, files)
	before.embedInText(b)
	now.embedInText(b)
	for b.Loop() {
		for _, p := range []*passBench{before, now, now, before} {
			e2e.NewEpoch(b, p.cluster, "default")
			start := time.Now()
			for range 2 {
				p.cpu += p.client(b, "rotate --stores stores.yaml")
			}
			p.wall += time.Since(start)
		}
	}
	b.ReportMetric(float64(before.cpu)/float64(now.cpu), "x-cpu")
	b.ReportMetric(float64(before.wall)/float64(now.wall), "x-wall")
}
