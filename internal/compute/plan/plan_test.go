package plan

import (
	"crypto/ed25519"
	"fmt"
	"reflect"
	"strings"
	"testing"

	"github.com/tae/tae/internal/compute/he"
	"github.com/tae/tae/protocol"
)

// bits returns a dataset of the columns a, b, ... from 0 to 1.
func bits(columns int) (*Dataset, error) {
	t := Table{Name: "t", Source: [32]byte(ed25519.NewKeyFromSeed(make([]byte, 32))[32:])}
	for i := range columns {
		t.Columns = append(t.Columns, Column{Name: string(rune('a' + i)), Max: 1})
	}
	return NewDataset("k", 1, 0, []Table{t})
}

func TestLimits(t *testing.T) {
	d, err := bits(MaxColumns)
	if _, more := bits(MaxColumns + 1); err != nil || more == nil {
		t.Fatal(err, more)
	}
	const terms32 = "v = (a+b+c+d)*(e+f+g+h)*(i+j)"
	for _, c := range []struct{ passes, more, want string }{
		{"v = a*b*c", "*d*0", "more than 3 columns"},
		{terms32, "+1-1", "32 terms when"},
		{terms32, "\nw = a", "32 terms in all"},
		{"r=a\ns=a\nt=a\nu=a\nv=a\nw=a\nx=a\ny=a", "\nz=a", "line 9: more than 8 outputs"},
		{fmt.Sprint("v = a*", int64(he.MaxValue)), "-1", "overflow"},
		{"v = a #" + strings.Repeat(".", MaxText-7), ".", "the limit is 8192"},
		{fmt.Sprintf("v = sum(a*%d)", int64(he.MaxValue/he.N)), fmt.Sprintf("\nw = sum(a*%d+1)", int64(he.MaxValue/he.N)), "overflow"},
		{"v = a", "-a", "is constant"}, {"v = a", "//2", "syntax error"}, {"v = a*1", ",5", `unexpected ","`},
		{"v = a*1", "e9", "unexpected"}, {"v = a", "**2", "x*x"}, {"v = sum(a)", "+1", "a sum can only"}, {"v = a", ")", "syntax error"},
		{"v = a", "\nw = w", "not a column"}, {"v = a", "\nv = b", "is taken"}, {"v = a", "\npin t 00", "64 hexadecimal"},
	} {
		if _, err := ParseFormula(d, []byte(c.passes)); err != nil {
			t.Errorf("%.50q: %v", c.passes, err)
		}
		if _, err := ParseFormula(d, []byte(c.passes+c.more)); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%.50q: %v, want %s", c.passes+c.more, err, c.want)
		}
	}
}

func TestExpansion(t *testing.T) {
	d, _ := bits(2)
	f, err := ParseFormula(d, []byte("v = 010*b*a--a*b - .250 + 09*b"))
	want := Output{Name: "v", Terms: []he.Term{{Coefficient: 1100, Factors: []int{0, 1}}, {Coefficient: 900, Factors: []int{1}}}, Constant: -25, Decimals: 2, Bound: 2025}
	if err != nil || !reflect.DeepEqual(f.Outputs[0], want) {
		t.Error(f, err)
	}
}

func TestCheckKeyset(t *testing.T) {
	for size, ok := range map[[2]int]bool{{2, 3}: true, {2, 21}: true, {3, 7}: true, {1, 3}: false, {2, 22}: false, {3, 4}: false, {3, 8}: false, {4, 7}: false} {
		c := new(protocol.Certificate)
		c.Suite, c.T, c.N = protocol.SuiteTAE1, size[0], size[1]
		if err := CheckKeyset(c); (err == nil) != ok {
			t.Error(size, err)
		}
	}
}

// What a node compiles from the canonical text must be what the client compiled.
func FuzzCanonicalForm(f *testing.F) {
	d, _ := bits(3)
	f.Add(d.Text)
	f.Add([]byte("let x = a*b\nv = round(x / sum(c), 2)\nw = sum(x) / 3"))
	f.Add([]byte("v = sum((a+0.5)*-b) # c\nw=c\npin t " + strings.Repeat("A", 64)))
	f.Fuzz(func(t *testing.T, text []byte) {
		if parsed, err := ParseDataset(text); err == nil && parsed.Hash != DatasetHash(text) {
			t.Fatal("accepted a dataset that is not canonical")
		}
		if first, err := ParseFormula(d, text); err == nil {
			if second, err := ParseFormula(d, first.Text); !reflect.DeepEqual(first, second) {
				t.Fatalf("%q: %v", first.Text, err)
			}
		}
	})
}
