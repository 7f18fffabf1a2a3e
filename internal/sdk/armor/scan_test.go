package armor

import (
	"bytes"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/tae/tae/internal/testing/armortest"
	"github.com/tae/tae/internal/testing/testtier"
	"github.com/tae/tae/protocol"
)

// sample returns an object with a valid header and a random body.
func sample(epoch uint16, size int) []byte {
	h := protocol.Header{Params: protocol.Params{Suite: protocol.SuiteTAE1, Mode: protocol.ModeSealed}, Epoch: epoch, Proof: make([]byte, 48)}
	body := make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{byte(epoch)}).Read(body)
	return append(h.Append(nil), body...)
}

// rewrite replaces every object that can be, and returns the old ones.
func rewrite(doc string, objects []Object, with func(old []byte) []byte) (string, [][]byte, error) {
	var out strings.Builder
	var olds [][]byte
	w := NewRewriter(&out, strings.NewReader(doc))
	for i := range objects {
		if objects[i].Err != nil {
			continue
		}
		err := w.Replace(&objects[i], 10, func(dst io.Writer, src io.Reader) error {
			old, err := io.ReadAll(src)
			olds = append(olds, old)
			_, writeErr := dst.Write(with(old))
			return errors.Join(err, writeErr)
		})
		if err != nil {
			return "", nil, err
		}
	}
	err := w.Close()
	return out.String(), olds, err
}

func rewriteAll(t *testing.T, doc string, objects []Object, with func(old []byte) []byte) (string, [][]byte) {
	t.Helper()
	got, olds, err := rewrite(doc, objects, with)
	if err != nil {
		t.Fatal(err)
	}
	return got, olds
}

// A rewritten document equals the same document made from the new object, for every
// padding and length of the last line.
func TestRewriteKeepsSurroundings(t *testing.T) {
	for _, form := range slices.Concat(armortest.Rotatable, armortest.Wrapped) {
		t.Run(form.Name, func(t *testing.T) {
			for size := 200; size < 257; size++ {
				old, next := sample(9, size), sample(10, size+32)
				doc := form.Of(old)
				objects, err := Scan(iotest.HalfReader(strings.NewReader(doc)))
				if err != nil {
					t.Fatal(err)
				}
				got, olds := rewriteAll(t, doc, objects, func([]byte) []byte { return next })
				if got != form.Of(next) {
					t.Fatalf("%d bytes: got %.2000q", size, got)
				}
				for i, o := range objects {
					if o.Ambiguous || !bytes.Equal(olds[i], old) || !bytes.Equal(o.Head, old[:len(old)-size]) {
						t.Fatalf("%d bytes: %+v", size, o)
					}
				}
			}
		})
	}
}

func TestRewriteKeepsJSONEscapes(t *testing.T) {
	for _, pairs := range [][]string{{"/", `\/`}, {"/", `\\\/`}, {"+", `\u002B`}, {"=", `\u003d`, "/", `\u002f`}} {
		document := func(object []byte) string {
			block := armortest.Block(object, 64, `\n`)
			wrapped := block[len(begin)+2 : len(block)-len(end)]
			return strings.NewReplacer(pairs...).Replace(fmt.Sprintf(`["%s", "a/b", "%s", "%s"]`, block, base64.StdEncoding.EncodeToString(object), wrapped))
		}
		for size := 3000; size < 3048; size++ {
			old, next := sample(9, size), sample(10, size+33)
			objects, err := Scan(strings.NewReader(document(old)))
			got, olds := rewriteAll(t, document(old), objects, func([]byte) []byte { return next })
			if err != nil || got != document(next) || !reflect.DeepEqual(olds, [][]byte{old, old, old}) || slices.ContainsFunc(objects, func(o Object) bool { return o.Ambiguous }) {
				t.Fatalf("%q, %d bytes: %v, %.300s", pairs, size, err, got)
			}
		}
	}
}

func TestScanReportsWhatItCannotRewrite(t *testing.T) {
	object := sample(9, 300)
	for _, form := range armortest.Unrotatable {
		objects, err := Scan(strings.NewReader(form.Of(object)))
		if err != nil || len(objects) != 1 || objects[0].Err == nil || !bytes.HasPrefix(objects[0].Head, object[:32]) {
			t.Errorf("%s: %+v, %v", form.Name, objects, err)
		}
	}
}

func TestScanFindsObjectsInEncodedContainers(t *testing.T) {
	object := sample(9, 300)
	for offset := range 60 {
		text := base64.StdEncoding.EncodeToString(append(make([]byte, offset), object...))
		objects, err := Scan(strings.NewReader(text))
		if err != nil || len(objects) != 1 || !bytes.HasPrefix(objects[0].Head, object[:32]) || offset%3 != 0 && objects[0].Err != errShifted {
			t.Errorf("at byte %d: %+v, %v", offset, objects, err)
		}
	}
}

func TestScanSeesThroughLayers(t *testing.T) {
	random, object := rand.New(rand.NewPCG(1, 2)), sample(9, 300)
	for range testtier.Pick(t, 100, 2000) {
		doc, layers := string(object), ""
		for range 2 + random.IntN(maxEncodings-1) {
			layer := random.IntN(5)
			if layers += fmt.Sprint(layer); layer < 3 {
				doc = base64.StdEncoding.EncodeToString([]byte(`{"`[:layer] + doc))
			} else {
				doc = fmt.Sprintf([]string{"%x", "%X"}[layer-3], doc)
			}
		}
		objects, err := Scan(strings.NewReader(doc))
		if err != nil || len(objects) == 0 || !errors.Is(objects[0].Err, ErrEmbedded) || !bytes.HasPrefix(objects[0].Head, object[:32]) || !MayHoldObject([]byte(doc)) {
			t.Fatalf("layers %s: %+v, %v", layers, objects, err)
		}
	}
}

func TestScanNoticesSplitBytea(t *testing.T) {
	object := sample(9, 300)
	for _, value := range [][]byte{object, []byte(base64.StdEncoding.EncodeToString(object))} {
		for _, split := range []string{"\n", "\r\n  ", "\\\n", "' || '", "...", "a"} {
			objects, err := Scan(strings.NewReader(fmt.Sprintf(`'\x%x%s%x'`, value[:320], split, value[320:])))
			if err != nil || len(objects) != 1 || !errors.Is(objects[0].Err, ErrEmbedded) {
				t.Errorf("split by %q: %+v, %v", split, objects, err)
			}
		}
	}
}

func TestScanNoticesSplitBase64(t *testing.T) {
	text := base64.StdEncoding.EncodeToString(sample(9, 300))
	for _, split := range []string{"\n", `\/`, `\u002B`, "%2B", "_", "\" +\n\t\"", "\\\n", "=\r\n", "\n// "} {
		for at := 400; at < 404; at++ {
			objects, err := Scan(strings.NewReader(text[:at] + split + text[at:]))
			if err != nil || len(objects) != 1 || objects[0].Err == nil && !objects[0].Ambiguous {
				t.Errorf("split by %q at %d is taken for the end: %v", split, at, err)
			}
		}
	}
}

func TestScanIgnoresMentions(t *testing.T) {
	doc := fmt.Sprintf("It has a line `%s`, or\n%[1]s\n...\n%s\nvault:v1:c2VjcmV0 %s... %sand", begin, end, magic64, protocol.Magic)
	if objects, err := Scan(strings.NewReader(doc)); len(objects) != 0 || err != nil {
		t.Errorf("%+v, %v", objects, err)
	}
}

func TestScanAcrossBuffers(t *testing.T) {
	text := encode(t, sample(1, 10))
	for at := bufferSize - lookahead - 40; at < bufferSize+8; at += 7 {
		objects, err := Scan(strings.NewReader(strings.Repeat(".", at) + text))
		if err != nil || len(objects) != 1 || objects[0].Offset() != int64(at+len(begin)+1) {
			t.Fatalf("at %d: %+v, %v", at, objects, err)
		}
	}
}

func TestScanFailsRatherThanStopsEarly(t *testing.T) {
	line := base64.StdEncoding.EncodeToString(sample(1, 0)) + "\n"
	if _, err := Scan(strings.NewReader(strings.Repeat(line, maxObjects+1))); err == nil {
		t.Error("no error above the limit")
	}
	if _, err := Scan(io.MultiReader(strings.NewReader(line), iotest.ErrReader(io.ErrClosedPipe))); !errors.Is(err, io.ErrClosedPipe) {
		t.Errorf("read error: %v", err)
	}
}

// Whatever Scan accepts can be rewritten unless its length is stated, and the second pass decodes the same object.
func FuzzScan(f *testing.F) {
	for _, form := range slices.Concat(armortest.Unrotatable, armortest.Rotatable, armortest.Wrapped) {
		if doc := form.Of(sample(1, 5)); len(doc) < 4096 {
			f.Add(doc)
			f.Add(strings.NewReplacer("/", `\/`, "=", `\u003d`).Replace(doc))
		}
	}
	f.Fuzz(func(t *testing.T, doc string) {
		objects, _ := Scan(strings.NewReader(doc))
		if len(objects) > 0 && !MayHoldObject([]byte(doc)) {
			t.Fatal("the filter hides what Scan finds")
		}
		_, olds, err := rewrite(doc, objects, func(old []byte) []byte { return old })
		if err == errLength { // vault:v1: became vault:v10:
			return
		} else if err != nil {
			t.Fatal(err)
		}
		for _, o := range objects {
			if o.Err == nil {
				if !bytes.HasPrefix(olds[0], o.Head) {
					t.Fatalf("scanned %x, rewrote %x", o.Head, olds[0])
				}
				olds = olds[1:]
			}
		}
	})
}
