package config

import (
	"errors"
	"fmt"
	"strings"
	"testing"
)

func numbered(format string, count int) string {
	var b strings.Builder
	for i := range count {
		fmt.Fprintf(&b, format, i)
	}
	return b.String()
}

func TestYAMLLimits(t *testing.T) {
	for want, clients := range map[string]string{
		"already defined at line 3; further errors omitted": strings.Repeat("  app:\n    orders: {encrypt: true}\n", 5000),
		"the limit is 8 MiB":                       strings.Repeat("#", maxYAML),
		"too many entries":                         " {" + strings.Repeat("a,", maxIndicators) + "}",
		"longer than 4096 bytes":                   " a: " + strings.Repeat("x", maxValue+1),
		"xxx...: the cluster file lists no client": " ? " + strings.Repeat("x", maxValue),
		"%TAG directives":                          numbered("%%TAG !a%d! x\n", maxTagDirectives+1),
		"circular":                                 " a: &a {<<: [*a, *a]}",
		"aliases expand":                           " a: &a {" + numbered("k%d,", 1000) + "}\n" + numbered(" c%d: *a\n", 1000),
	} {
		_, err := LoadPolicy(write(t, "version: 1\nclients:\n"+clients), new(Cluster))
		if !errors.Is(err, ErrConfig) || !strings.Contains(err.Error(), want) || len(err.Error()) > 1000 {
			t.Errorf("%.1100v, want %q", err, want)
		}
	}
}

// The time per entry should not depend on the number of entries.
func BenchmarkPolicy(b *testing.B) {
	for _, count := range []int{6000, 60000} {
		text := []byte("version: 1\nclients:\n" + numbered("  app%d: {orders: {encrypt: true}}\n", count))
		b.Run(fmt.Sprint(count), func(b *testing.B) {
			for b.Loop() {
				if err := new(decoder).parse(text, new(Policy)); err != nil {
					b.Fatal(err)
				}
			}
			b.ReportMetric(float64(b.Elapsed())/float64(b.N*count), "ns/entry")
		})
	}
}
