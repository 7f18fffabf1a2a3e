package storemeta

import (
	"path"
	"strings"
	"testing"
)

func TestSecondParts(t *testing.T) {
	for name, want := range map[string]string{
		"xaa": "xab", "xa": "xb", "db.tae.aaa": "db.tae.aab", "DB.AA": "DB.AB", "db.a.bin": "db.b.bin",
		"x00": "x01", "db.tae.001": "db.tae.002", "backup202600": "backup202601", "d/0": "d/1", "part1.tae": "part2.tae",
		"db.rclone_chunk.001_x7k2": "db.rclone_chunk.002_x7k2", "db.1of3": "db.2of3",
		"2026-01-31.tae.00": "2026-02-31.tae.00 2026-01-31.tae.01",
		"xab":               "", "x02": "", "x10": "", "x11": "", "data": "", "0/data": "", "3f0c1e": "", "": "",
	} {
		if got := strings.Join(SecondParts(name), " "); got != want {
			t.Errorf("%q: got %q, want %q", name, got, want)
		}
	}
}

// A second part is another entry of the same directory, which a worker is allowed to read.
func FuzzSecondParts(f *testing.F) {
	f.Add("d/0/db-01.tae.aa")
	f.Fuzz(func(t *testing.T, name string) {
		for _, second := range SecondParts(name) {
			if second <= name || len(second) != len(name) || path.Dir(second) != path.Dir(name) {
				t.Errorf("%q follows %q", second, name)
			}
		}
	})
}
