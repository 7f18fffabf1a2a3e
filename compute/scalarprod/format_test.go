package scalarprod

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"slices"
	"testing"

	"github.com/tae/tae/internal/testing/testtier"
)

func frozen(t testing.TB, name string) []byte {
	b, err := os.ReadFile("testdata/" + name)
	check(t, err)
	return b
}

// vectors lists the checksums of one seeded exchange per parameter set.
func vectors(t *testing.T) (text []byte) {
	for _, maxEntry := range []uint16{9, 100, 255} {
		request, state, response := exchange(t, seeded(0), maxEntry, []uint16{1, 2, 3}, []uint16{4, 5, 6})
		text = fmt.Appendf(text, "max %d\nrequest %x\nstate %x\nresponse %x\n", maxEntry,
			request[len(request)-32:], state[len(state)-32:], response[len(response)-32:])
	}
	return text
}

func TestVectors(t *testing.T) {
	if got := vectors(t); !bytes.Equal(got, frozen(t, "vectors.txt")) {
		t.Errorf("the format changed:\n%s", got)
	}
}

func TestFrozenFilesOpen(t *testing.T) {
	r, err := ReadRequest(bytes.NewReader(frozen(t, "v1.request")))
	check(t, err)
	var fresh bytes.Buffer
	check(t, r.Respond(t.Context(), &fresh, each([]uint16{4, 5, 6})))
	for _, response := range [][]byte{frozen(t, "v1.response"), fresh.Bytes()} {
		if got, err := open(frozen(t, "v1.state"), response); err != nil || !slices.Equal(got, []uint64{32}) {
			t.Errorf("%v, %v", got, err)
		}
	}
}

func TestDamageIsRefused(t *testing.T) {
	testtier.Slow(t)
	state, response := frozen(t, "v1.state"), frozen(t, "v1.response")
	for name, read := range map[string]func([]byte) error{
		"v1.request":  func(b []byte) error { _, err := ReadRequest(bytes.NewReader(b)); return err },
		"v1.state":    func(b []byte) error { _, err := open(b, response); return err },
		"v1.response": func(b []byte) error { _, err := open(state, b); return err },
		"v2.request":  func(b []byte) error { _, err := ReadRequest(bytes.NewReader(b)); return err },
		"v2.state":    func(b []byte) error { _, err := ReadState(bytes.NewReader(b)); return err },
	} {
		good := frozen(t, name)
		for i := range good {
			if i > 64 && i < len(good)-64 && i%997 != 0 {
				continue
			}
			flipped := bytes.Clone(good)
			flipped[i] ^= 1
			for _, bad := range [][]byte{flipped, good[:i], slices.Concat(good, good[:i+1])} {
				if err := read(bad); !errors.Is(err, ErrFormat) && !errors.Is(err, ErrOtherRequest) {
					t.Fatalf("%s, byte %d, length %d: %v", name, i, len(bad), err)
				}
			}
		}
	}
}

func FuzzFiles(f *testing.F) {
	for _, name := range []string{"v1.request", "v1.state", "v1.response", "v2.request", "v2.state"} {
		f.Add(frozen(f, name))
	}
	state, response := frozen(f, "v1.state"), frozen(f, "v1.response")
	f.Fuzz(func(t *testing.T, b []byte) {
		var again bytes.Buffer
		if r, err := ReadRequest(bytes.NewReader(b)); err == nil {
			check(t, r.Encode(&again))
		} else if s, err := ReadState(bytes.NewReader(b)); err == nil {
			check(t, s.EncodeSecret(&again))
		} else if _, err := open(state, b); err == nil {
			again.Write(response)
		} else {
			return
		}
		if !bytes.Equal(again.Bytes(), b) {
			t.Error("accepted a non-canonical file")
		}
	})
}
