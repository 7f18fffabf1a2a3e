package volume

import (
	"os"
	"runtime"
	"slices"
	"testing"

	"github.com/tae/tae/internal/sdk/inner"
)

type run struct {
	length int64
	hole   bool
}

func runsOf(m interface{ Extent(int64) (int64, bool) }, offset, size int64) (runs []run) {
	for offset < size {
		length, hole := m.Extent(offset)
		runs = append(runs, run{length, hole})
		offset += max(length, 1)
	}
	return runs
}

// oneRun is storage with data only from start to end, in offsets of the plaintext.
type oneRun struct {
	*simDisk
	start, end int64
}

func (s oneRun) nextData(offset int64) int64 {
	if offset >= Overhead+s.end {
		return s.size()
	}
	return max(offset, Overhead+s.start)
}

func (s oneRun) nextHole(offset int64) int64 {
	if offset < Overhead+s.start {
		return offset
	}
	return max(offset, Overhead+s.end)
}

func TestHolesAreWholeSectors(t *testing.T) {
	const size, stored = 4*4096 + 100, 5 * 4096
	for name, test := range map[string]struct {
		sector, start, end, from int64
		want                     []run
	}{
		"no data":             {4096, 0, 0, 0, []run{{size, true}}},
		"no hole":             {4096, 0, stored, 0, []run{{size, false}}},
		"whole sectors":       {4096, 4096, 12288, 0, []run{{4096, true}, {8192, false}, {4196, true}}},
		"from within a hole":  {4096, 4096, 12288, 4095, []run{{1, true}, {8192, false}, {4196, true}}},
		"from within data":    {4096, 4096, 12288, 12287, []run{{1, false}, {4196, true}}},
		"part of a sector":    {4096, 5120, 6144, 0, []run{{4096, true}, {4096, false}, {8292, true}}},
		"after that part":     {4096, 5120, 6144, 7000, []run{{1192, false}, {8292, true}}},
		"small sectors":       {512, 5120, 6144, 0, []run{{5120, true}, {1024, false}, {size - 6144, true}}},
		"only in the padding": {4096, stored - 1024, stored, 0, []run{{16384, true}, {100, false}}},
	} {
		s := oneRun{newSimDisk(Overhead + stored), test.start, test.end}
		m := holeMap{storage: s, size: size, sector: test.sector, sparse: true}
		if got := runsOf(m, test.from, size); !slices.Equal(got, test.want) {
			t.Errorf("%s: got %v, want %v", name, got, test.want)
		}
	}
}

// The storage punches a hole into a volume. The sparse volume is the control, where that gives zeros.
func TestStorageCannotMakeAHole(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("holes are found on Linux only")
	}
	const part = 1 << 20
	for sparse, want := range map[bool][]run{
		false: {{3 * part, false}},
		true:  {{part, false}, {part, true}, {part, false}},
	} {
		v, _ := fileVolume(t, CreateOptions{Size: 3 * part, Sparse: sparse})
		_, err := v.WriteAt(noise(1, 3*part), 0)
		must(t, err)
		must(t, v.storage.punch(Overhead+part, part))

		if got := runsOf(*inner.Of(v), 0, v.Size()); !slices.Equal(got, want) {
			t.Errorf("sparse %v: got %v, want %v", sparse, got, want)
		}
	}
}

func TestTruncatedPartIsNoHole(t *testing.T) {
	v, path := fileVolume(t, CreateOptions{Size: 4 * pageSize, Sparse: true})
	must(t, os.Truncate(path, Overhead+pageSize))

	if _, hole := (*inner.Of(v)).Extent(3 * pageSize); hole {
		t.Error("what was cut off counts as zeros")
	}
}
