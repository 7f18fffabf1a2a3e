package protocol

import (
	"bytes"
	"errors"
	"io"
	"slices"
	"testing"
	"testing/iotest"
	"testing/synctest"
)

// deepPipe returns the secret and the body of a pipe with enough layers and bytes that its
// keystream is computed ahead.
func deepPipe(t *testing.T) (o Opened, body, m []byte) {
	const rotations = 4
	e := layeredCluster(t, 3, 2, rotations).later(t, rotations+1)
	m = sequence(3 << 20)
	object := e.each[0].layeredStream(t, KindPipe, e.all(), false, m, nil)
	for n := 2; n <= rotations+1; n++ {
		object = e.pair(t, n).moveLayered(t, e.all(), true, object)
	}
	h, body := header(t, object)
	o, err := e.pair(t, rotations+1).runDecrypt(h, e.all())
	if err != nil {
		t.Fatal(err)
	}
	return o, body, m
}

// However a stream ends, it releases only true plaintext, wipes its secrets and leaves no
// goroutine, for which synctest.Test would fail.
func TestLayeredStreamEnds(t *testing.T) {
	o, body, m := deepPipe(t)
	late, failed := len(body)-3*ChunkSize, errors.New("the source failed")
	altered := bytes.Clone(body)
	altered[late] ^= 1
	for name, c := range map[string]struct {
		src  io.Reader
		want error
	}{
		"whole":   {iotest.HalfReader(bytes.NewReader(body)), nil},
		"altered": {bytes.NewReader(altered), ErrAuthentication},
		"cut off": {bytes.NewReader(body[:late]), ErrAuthentication},
		"failed":  {io.MultiReader(bytes.NewReader(body[:late]), iotest.ErrReader(failed)), failed},
	} {
		synctest.Test(t, func(t *testing.T) {
			b, err := o.Stream(c.src, nil)
			if err != nil {
				t.Fatal(err)
			}
			unkey, wipes := b.unkey, 0
			b.unkey = func() { unkey(); wipes++ }
			got, err := io.ReadAll(b)
			if err != c.want || !bytes.HasPrefix(m, got) || (err == nil) != (len(got) == len(m)) {
				t.Errorf("%s: %d bytes, %v", name, len(got), err)
			}
			if _, again := b.Read(got); again == nil {
				t.Errorf("%s: it reads on", name)
			}
			if wipes != 1 || b.secret != [32]byte{} || !slices.Equal(b.layers, make(layers, len(b.layers))) {
				t.Errorf("%s: secrets remain, keys wiped %d times", name, wipes)
			}
		})
	}
}

func TestWipedChunksOpenNothing(t *testing.T) {
	o, body, _ := deepPipe(t)
	c, err := o.Chunks(body[:o.h.CommitmentSize()], int64(len(body)))
	if err != nil {
		t.Fatal(err)
	}
	off, size := c.Place(1)
	chunk := body[off:][:size]
	if _, err := c.Open(1, bytes.Clone(chunk)); err != nil {
		t.Fatal(err)
	}
	c.Wipe()
	if _, err := c.Open(1, chunk); err != ErrAuthentication {
		t.Errorf("after Wipe: %v", err)
	}
}

// The body of a token can be read on after an error. After its end it has no key and adds
// nothing, even if the source has more.
func TestTokenBodyEnds(t *testing.T) {
	token, m := &Token{Mode: ModeLayered, Layer: [32]byte(fixed("layer"))}, sequence(1000)
	want := make([]byte, len(m))
	aesCTR(&token.Layer).XORKeyStream(want, m)
	for name, copyAll := range map[string]func(io.Writer, io.Reader) (int64, error){
		"WriteTo": io.Copy,
		"Read":    func(w io.Writer, r io.Reader) (int64, error) { return io.Copy(w, onlyReader{r}) },
	} {
		var got bytes.Buffer
		src := bytes.NewBuffer(bytes.Clone(m))
		body := token.Body(iotest.TimeoutReader(iotest.OneByteReader(src)))
		if _, err := copyAll(&got, body); err != iotest.ErrTimeout {
			t.Fatalf("%s: %v", name, err)
		}
		_, err := copyAll(&got, body)
		src.WriteString("more")
		if _, late := copyAll(&got, body); err != nil || late != nil || !bytes.Equal(got.Bytes(), want) || body.(*layerReader).s != nil {
			t.Errorf("%s: %d bytes, %v, %v", name, got.Len(), err, late)
		}
	}
}
