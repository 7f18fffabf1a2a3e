package tokenlist

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/tae/tae/internal/cluster/format"
	"github.com/tae/tae/protocol"
)

var update = flag.Bool("update", false, "write the vectors")

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

type hexBytes []byte

func (b hexBytes) MarshalText() ([]byte, error) { return hex.AppendEncode(nil, b), nil }

func (b *hexBytes) UnmarshalText(text []byte) (err error) {
	*b, err = hex.AppendDecode(nil, text)
	return err
}

var (
	began   = time.Unix(1_800_000_000, 123)
	expires = time.Unix(4_102_444_800, 0)
)

// A sample has the objects of a suite's first vector of a rotation, and their tokens.
type sample struct {
	headers []*protocol.Header
	tokens  []*protocol.Token
	terms   Terms
}

func loadSample(t testing.TB, suite string) (s sample) {
	text, err := os.ReadFile("../../../testdata/" + suite + "/rotate.json")
	check(t, err)
	var file struct {
		Vectors []struct{ Objects, Tokens []hexBytes }
	}
	check(t, json.Unmarshal(text, &file))
	for i, object := range file.Vectors[0].Objects {
		h, _, err := protocol.ParseHeader(object)
		check(t, err)
		token, err := protocol.ParseToken(file.Vectors[0].Tokens[i])
		check(t, err)
		s.headers = append(s.headers, h)
		s.tokens = append(s.tokens, token)
	}
	s.terms = Terms{Keyset: s.tokens[0].Keyset, Name: "orders", Epoch: s.tokens[0].To, Expires: expires}
	return s
}

func originOf(h *protocol.Header) format.Origin {
	return format.Origin{Keyset: h.Keyset, Epoch: h.Epoch}
}

func (s sample) headerList(t testing.TB) []byte {
	var b bytes.Buffer
	w := NewHeaderWriter(&b, began)
	for i, h := range s.headers {
		w.Add(Item{Name: fmt.Sprint("object-", i), Origin: originOf(h), Header: h})
	}
	w.AddFree(Item{Name: "lock", Problem: Problem{Reason: "empty", Skipped: true}})
	w.Enter(Store{Dependent: "old versions", ReadOnly: true}, "old/")
	w.Add(Item{Name: "x\n", Part: 2, Origin: originOf(s.headers[0]), Problem: Problem{Reason: "a part", IfOld: true, Skipped: true, AtRisk: true}})
	w.AddNote(Note{Text: "excluded table logs", Chosen: true})
	w.AddNote(Note{Text: "encrypted column m.b_enc", Chosen: true, Column: true, Keyset: s.terms.Keyset})
	check(t, w.Finish(nil))
	return b.Bytes()
}

func (s sample) tokenList(t testing.TB) []byte {
	var b bytes.Buffer
	w := NewTokenWriter(&b, s.terms)
	for i, token := range s.tokens {
		check(t, w.Add(fmt.Sprint("object-", i), token))
	}
	check(t, w.Finish(nil))
	return b.Bytes()
}

// The functions named ref are a second implementation, written from the specification.

func refUint(size int, v uint64) []byte { return binary.BigEndian.AppendUint64(nil, v)[8-size:] }

func refText(s string) []byte { return append(refUint(2, uint64(len(s))), s...) }

// refList frames records, each of which is its type followed by its payload. It adds the final one.
func refList(magic string, records ...[]byte) []byte {
	objects := 0
	for _, r := range records {
		if r[0] == 3 {
			objects++
		}
	}
	final := slices.Concat([]byte{2}, refUint(8, uint64(len(records))), refUint(8, uint64(objects)))
	return refFrames(magic, append(records, final)...)
}

func refFrames(magic string, records ...[]byte) []byte {
	const label = "tae/v1/list-checksum"
	list, last := []byte(magic+"\x01"), make([]byte, 16)
	for _, r := range records {
		size := uint64(len(r) - 1)
		sum := sha256.Sum256(slices.Concat([]byte{byte(len(label))}, []byte(label+magic+"\x01"), last, r[:1], refUint(8, size), r[1:]))
		last = sum[:16]
		list = slices.Concat(list, r[:1], refUint(4, size), r[1:], last)
	}
	return list
}

func refHeaderStart() []byte { return append([]byte{1}, refUint(8, uint64(began.UnixNano()))...) }

func (s sample) refHeaderRecords() [][]byte {
	records := [][]byte{refHeaderStart()}
	for i, h := range s.headers {
		records = append(records, slices.Concat([]byte{3, 1}, refText(""), refText(fmt.Sprint("object-", i)), refUint(4, 0), h.Append(nil)))
	}
	h := s.headers[0]
	problem := slices.Concat([]byte{4, 2}, refText("old versions"), refText(`"old/x\n"`), refUint(4, 2),
		h.Keyset[:], refUint(2, uint64(h.Epoch)), []byte{7}, refText("a part"))
	note := append([]byte{5, 1}, refText("excluded table logs")...)
	column := slices.Concat([]byte{5, 3}, refText("encrypted column m.b_enc"), h.Keyset[:])
	return append(records, problem, note, column, slices.Concat([]byte{6}, refUint(8, 1), refText("empty")))
}

func (s sample) refTokenRecords() [][]byte {
	records := [][]byte{slices.Concat([]byte{1}, s.terms.Keyset[:], refUint(2, uint64(s.terms.Epoch)), refUint(8, uint64(expires.Unix())), refText("orders"))}
	for i, token := range s.tokens {
		records = append(records, slices.Concat([]byte{3}, refText(fmt.Sprint("object-", i)), token.AppendChecked(nil)))
	}
	return records
}

func TestVectors(t *testing.T) {
	type vector struct {
		Suite      string     `json:"suite"`
		Began      int64      `json:"began"`
		Expires    int64      `json:"expires"`
		Tokens     []hexBytes `json:"tokens"`
		HeaderList hexBytes   `json:"header_list"`
		TokenList  hexBytes   `json:"token_list"`
	}
	file := struct {
		Format  int      `json:"format"`
		Vectors []vector `json:"vectors"`
	}{Format: 1}
	for _, suite := range []string{"tae1", "tae3"} {
		s := loadSample(t, suite)
		v := vector{Suite: suite, Began: began.UnixNano(), Expires: expires.Unix(), HeaderList: s.headerList(t), TokenList: s.tokenList(t)}
		for _, token := range s.tokens {
			v.Tokens = append(v.Tokens, token.AppendChecked(nil))
		}
		if !bytes.Equal(v.HeaderList, refList("TAEI", s.refHeaderRecords()...)) {
			t.Errorf("%s: the header list differs from the specification", suite)
		}
		if !bytes.Equal(v.TokenList, refList("TAEL", s.refTokenRecords()...)) {
			t.Errorf("%s: the token list differs from the specification", suite)
		}
		file.Vectors = append(file.Vectors, v)
	}
	const path = "../../../testdata/lists/lists.json"
	made, err := json.MarshalIndent(file, "", " ")
	check(t, err)
	made = append(made, '\n')
	if *update {
		check(t, os.WriteFile(path, made, 0o644))
	}
	stored, err := os.ReadFile(path)
	check(t, err)
	if !bytes.Equal(made, stored) {
		t.Errorf("%s differs from what is written now, which is a change of format", path)
	}
}
