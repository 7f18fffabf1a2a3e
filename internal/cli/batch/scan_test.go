package batch

import (
	"encoding/json"
	"reflect"
	"testing"
)

func FuzzScanLine(f *testing.F) {
	for _, line := range []string{
		`{"op": "encrypt", "reference": "r1", "text": "Zürich", "aad_text": "a"}`,
		`{"index":0,"reference":18446744073709551615,"ciphertext":"AAEC","aad":"AA=="}`,
		`{"plaintext":"AAE=","author":"00","author_name":"app"}`, `{"plaintext":""}`, `{"plaintext":"A==="}`,
		"{\"plaintext\":\"AA\rEC\"}", "{\"text\":\"\xff\"}", `{"text":"a\"}`, `{"text":"a","text":"b"}`, `{"text":"a",}`,
		`{"text":""}{}`, `{"reference":01}`, `{"reference":1.5}`, `{"reference":""}`, `{"reference":"<"}`, `{"Text":"a"}`,
	} {
		f.Add([]byte(line))
	}
	f.Fuzz(func(t *testing.T, line []byte) {
		got, ok := new(lineScanner).scan(line)
		if !ok {
			return
		}
		if want, err := decodeLine(line); err != nil || !reflect.DeepEqual(got, want) {
			t.Fatalf("%q: scanned %+v, decoded %+v, %v", line, got, want, err)
		}
	})
}

func TestUsualBatchLineDoesNotAllocate(t *testing.T) {
	b, line := &batch{Config: Config{Op: "decrypt"}}, []byte(`{"index":7,"reference":"r7","ciphertext":"AAEC"}`+"\n")
	out := make([]byte, 0, 256)
	got := testing.AllocsPerRun(100, func() {
		b.scanner.reset()
		l, _, err := b.parse(line)
		if err != nil {
			t.Fatal(err)
		}
		(&result{Reference: l.Reference, Ciphertext: l.Ciphertext}).appendLine(out)
	})
	if got != 0 {
		t.Errorf("%v allocations per line, want none", got)
	}
}

func TestBatchResultEqualsMarshal(t *testing.T) {
	for _, r := range []result{
		{Index: 1, Reference: reference(`"r"`), Ciphertext: []byte{1, 2}},
		{Plaintext: &[]byte{}, Author: "00"},
		{Reference: reference(`12`), Plaintext: &[]byte{255}, Author: "00", AuthorName: `a"<`},
		{Error: &Error{Code: 3, Message: "a\nb", After: 2}},
	} {
		want, _ := json.Marshal(r)
		if got := r.appendLine(nil); string(got) != string(want)+"\n" {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}
