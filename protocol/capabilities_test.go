package protocol

import (
	"bytes"
	"errors"
	"slices"
	"testing"
)

func testCapabilities() *Capabilities {
	return &Capabilities{Wire: []uint8{1, 2}, Objects: []uint8{1}, Operations: Operations(), Software: "test", Clock: 1_800_000_000_000}
}

// A later version may add fields; what this one knows has one form and is all there.
func TestCapabilities(t *testing.T) {
	b := testCapabilities().Append(nil)
	got, err := ParseCapabilities(append(slices.Clone(b), 99, 0, 2, 'x', 'y'))
	if err != nil || !bytes.Equal(got.Append(nil), b) {
		t.Fatalf("%+v %v", got, err)
	}
	for name, bad := range map[string][]byte{
		"a field twice":    append(slices.Clone(b), 5, 0, 1, 1),
		"a field less":     b[:len(b)-4],
		"cut off":          b[:len(b)-1],
		"descending order": append([]byte{1, 0, 5, 0, 1, 1}, b[2:]...),
	} {
		if _, err := ParseCapabilities(bad); !errors.Is(err, ErrAnswer) {
			t.Errorf("%s: %v", name, err)
		}
	}
	if !slices.IsSorted(Operations()) {
		t.Error("operations do not ascend")
	}
}

// A client uses the highest version that both speak, and knows what a node of an earlier
// version lacks.
func TestCapabilitiesInCommon(t *testing.T) {
	c := testCapabilities()
	for _, x := range []struct {
		own  []uint8
		want uint8
	}{{[]uint8{1}, 1}, {[]uint8{1, 2}, 2}, {[]uint8{2, 3}, 2}, {[]uint8{3}, 0}} {
		if got := c.CommonWire(x.own); got != x.want {
			t.Errorf("%v: %d", x.own, got)
		}
	}
	if got := c.Lacks(); len(got) != 0 {
		t.Errorf("lacks %v", got)
	}
	c.Operations = slices.DeleteFunc(c.Operations, func(op Op) bool { return op == OpReceipt })
	if got := c.Lacks(); !slices.Equal(got, []string{"receipts"}) {
		t.Errorf("lacks %v", got)
	}
	if got := (*Capabilities)(nil).Lacks(); len(got) != 3 {
		t.Errorf("a node that does not know the question lacks %v", got)
	}
}

func FuzzCapabilities(f *testing.F) {
	f.Add(testCapabilities().Append(nil))
	f.Fuzz(func(t *testing.T, b []byte) {
		c, err := ParseCapabilities(b)
		if err != nil {
			return
		}
		again, err := ParseCapabilities(c.Append(nil))
		if err != nil || !bytes.Equal(again.Append(nil), c.Append(nil)) {
			t.Errorf("read and written, it is something else: %v", err)
		}
	})
}
