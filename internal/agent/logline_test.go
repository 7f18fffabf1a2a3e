package agent

import (
	"bytes"
	"log/slog"
	"math"
	"testing"
	"time"
)

func FuzzRequestLineEqualsSlog(f *testing.F) {
	for _, value := range []string{"", "default", "a b", "a=b", `"a"`, `a\b`, "a\nlevel=ERROR", "é", "\xff", "a\u2028"} {
		f.Add(value, int64(200), 0.25, int64(1e18), 0)
	}
	for c := range 256 {
		f.Add(string([]byte{'a', byte(c)}), int64(-c), math.Pow(10, float64(c%60-30)), 1e18+int64(c)*400_000, 0)
	}
	f.Add("default", int64(math.MinInt64), math.NaN(), int64(0), 330)
	f.Add("default", int64(0), math.Inf(1), int64(1), -60)
	f.Fuzz(func(t *testing.T, text string, count int64, ms float64, nanos int64, zoneMinutes int) {
		now := time.Unix(0, nanos).In(time.FixedZone("", zoneMinutes%(14*60)*60))
		attrs := []slog.Attr{slog.String("keyset", text), slog.Int64("items", count), slog.Float64("ms", ms)}
		record := slog.NewRecord(now, slog.LevelInfo, "request", 0)
		record.AddAttrs(attrs...)
		var got, want bytes.Buffer
		if err := slog.NewTextHandler(&want, nil).Handle(t.Context(), record); err != nil {
			t.Fatal(err)
		}
		if !writeRequestLine(&got, now, attrs) {
			if got.Len() > 0 || text == "default" {
				t.Fatalf("declined %q, and wrote %q", text, &got)
			}
		} else if got.String() != want.String() {
			t.Fatalf("wrote %q, slog writes %q", &got, &want)
		}
	})
}
