package armor

import (
	bin "encoding/binary"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/tae/tae/internal/testing/armortest"
)

// migrateOne returns why the only value of a document cannot be given another length, or nil.
func migrateOne(t *testing.T, document string) error {
	t.Helper()
	list, _ := Transits([]byte(document))
	if len(list) != 1 {
		t.Fatalf("%.80q has %d values, want 1", document, len(list))
	}
	if list[0].Err != nil {
		return list[0].Err
	}
	_, err := replaceTransits([]byte(document), list, make([]byte, len(document)))
	return err
}

// valueOfLength returns a value of Vault's with at least 49 characters.
func valueOfLength(n int) string {
	prefix := "vault:v" + strings.Repeat("1", 1+(n-1)%4) + ":"
	return prefix + strings.Repeat("A", n-len(prefix))
}

func TestBinaryRecordsKeepTheirLengths(t *testing.T) {
	for n := 49; n < 3000; n += 1 + n/256*2 {
		messagePack, cbor := string([]byte{0xd9, byte(n)}), string([]byte{0x78, byte(n)})
		if n > 0xff {
			messagePack, cbor = string([]byte{0xda, byte(n >> 8), byte(n)}), string([]byte{0x79, byte(n >> 8), byte(n)})
		}
		varint := string(bin.AppendUvarint(nil, uint64(n)))
		outer := string(bin.AppendUvarint(nil, uint64(1+len(varint)+n)))
		note := "\x78\xc8" + strings.Repeat("a line.\n", 25)
		for _, before := range []string{
			messagePack, "\x81\xa4card" + messagePack,
			"\xa1dcard" + cbor, "\xd9\xd9\xf7" + cbor, "\x83" + note + note + cbor,
			"\n" + varint, "\n\tsome name\x1a" + varint, "\b\x2a\x42" + varint,
			"\n\tsome name2" + varint, "\n\tsome name(c:" + varint, "*" + outer + "\n" + varint, outer + "\n" + varint,
		} {
			if migrateOne(t, before+valueOfLength(n)) == nil {
				t.Errorf("%d bytes after %.40q were replaced", n, before)
			}
		}
	}
	for before, n := range map[string]int{"E": 69, "xE": 69, `"=`: 61, "\n\tsome name*=": 61, "\x85": 0x85} {
		if err := migrateOne(t, before+valueOfLength(n)); err != errLength {
			t.Errorf("%d bytes after %q: got %v, want a refusal", n, before, err)
		}
	}
}

// Each text is tried with every length that its last bytes could state.
func TestOrdinaryTextIsNoLength(t *testing.T) {
	for _, text := range []string{
		"KEY=", "PREFIX=", "USER=", "DB=", "x=", "clé=", "cl\xe9=", "año=", "密码=", "密码：", "«", "\f20 €\t", "clé: ", "key: ", "KEY:\t", "key\n\"", "José\t", "Andr\xe9\t",
		"é,\"", "key = {cipher}", `<k a="b">`, `{"k":"`, `"k":`, "- ", "[", "a|", "a;", `"a\n`, `\u003e`, `\u0022`, "\x1b[0m", "a\r\n", "mysql -u root --password=",
		`"msg"="paid" "card"=`, "db.*=", "- USER=", "\x1e{\"msg\":\"user=", "page\f\nUSER=", "quoted\n>", "#\n#" + strings.Repeat("-", '#') + "R=", "payer\n\xe0 ",
	} {
		end := []byte(" " + text)[len(text)-1:]
		lengths := []int{int(end[1]), int(end[1]) + 0x100, int(bin.BigEndian.Uint16(end)), int(end[0]&0x7f) | int(end[1])<<7}
		for _, start := range []string{"", "\n# keys\n", "اسم\n", "\n# a\n ", "\ufeff", "\xc9t\xe9 \xa9\n "} {
			for _, n := range lengths {
				if err := migrateOne(t, start+text+valueOfLength(max(n, 49))); err != nil {
					t.Errorf("%d bytes after %q: %v", n, start+text, err)
				}
			}
		}
	}
}

// A rotation's values are longer than 255 bytes. No text in UTF-8 is taken for such a length
// in two bytes, as CBOR or Protocol Buffers write it.
func FuzzUTF8StatesNoLongLength(f *testing.F) {
	for _, seed := range []string{"\n\xe0 ", "\nà ", "\n\tsome name2\xe1\t", "*\xe4\t\n\xe1\t", "\xa1akey\t=", "اسم y\t="} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		if len(text) < 2 {
			return
		}
		length := int(text[len(text)-2]&0x7f) | int(text[len(text)-1]&0x7f)<<7
		if (statesVarint(text, length) && length > 0xff || beginsCBOR(text)) && utf8.Valid(text) {
			t.Errorf("%q was taken for a record", text)
		}
	})
}

func TestPHPPrefixWithAnyQuote(t *testing.T) {
	for _, quote := range []string{"&quot;", "&amp;quot;", "&amp;amp;#34;", `\u0026quot;`, `\x22`, "%2522"} {
		for prefix, want := range map[string]error{"s:%d:": errLength, `\ns:%d:`: errLength, "%%3Bs%%3A%d%%3A": errLength, "status:%d:": nil, "s:1%d:": nil} {
			for _, encode := range []func(string) string{strings.Clone, inUTF16, strings.NewReplacer("/", `\/`).Replace} {
				document := func(v string) string { return encode(fmt.Sprintf(prefix, len(v)) + quote + v + " ") }
				if _, _, err := moveTo(document, sample(9, 600), sample(10, 600)); err != want {
					t.Errorf("%q: got %v, want %v", document(""), err, want)
				}
			}
		}
	}
}

// copyPromising replaces an object by itself, with the promise that no length changes.
func copyPromising(document string, o *Object, epoch int) error {
	w := NewRewriter(io.Discard, strings.NewReader(document))
	w.KeepLengths()
	return w.Replace(o, epoch, func(dst io.Writer, old io.Reader) error {
		_, err := io.Copy(dst, old)
		return err
	})
}

// KeepsLength is exact for text without escapes, and a Rewriter notices a broken promise.
func FuzzKeepsLength(f *testing.F) {
	for _, form := range slices.Concat(armortest.Rotatable, armortest.Wrapped) {
		for size := range 3 {
			if document := form.Of(sample(9, size)); len(document) < 8<<10 {
				f.Add(document)
				f.Add(strings.Replace(document, "\n", " \n", 2))
			}
		}
	}
	f.Fuzz(func(t *testing.T, document string) {
		objects, _ := Scan(strings.NewReader(document))
		for _, o := range objects {
			for _, epoch := range []int{9, 10, 10_000} {
				want := o.escapes == [len(escapable)]string{} && copyPromising(document, &o, epoch) == nil
				if o.Err == nil && o.KeepsLength(epoch) != want {
					t.Errorf("epoch %d: got %t, want %t for %+v", epoch, !want, want, o.layout)
				}
			}
		}
	})
}

func TestFixedLengthsTrackNoString(t *testing.T) {
	w := output{dst: io.Discard, fixed: true}
	fmt.Fprint(&w, `s:900:"s:500:&quot;`)
	if len(w.counts)+len(w.recoded) > 0 {
		t.Errorf("got %v and %v, want no open string", w.counts, w.recoded)
	}
}
