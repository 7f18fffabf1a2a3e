package audit

import (
	"encoding/json"
	"math"
	"reflect"
	"slices"
	"testing"

	"github.com/tae/tae/internal/testing/testtier"
)

// fullLine has every field that is written. It is filled by reflection, so a field that parsePlain
// lacks fails the tests.
func fullLine(t testing.TB) []byte {
	var line Line
	for field, value := range reflect.ValueOf(&line).Elem().Fields() {
		switch value.Interface().(type) {
		case string:
			value.SetString(field.Name)
		case int:
			value.SetInt(int64(10 + field.Index[0]))
		case uint64:
			value.SetUint(math.MaxUint64 - uint64(field.Index[0]))
		case []int:
			value.Set(reflect.ValueOf([]int{1, 20}))
		case []string:
			value.Set(reflect.ValueOf([]string{"0123456789abcdef", (field.Name + "0123456789abcdef")[:16]}))
		case []byte: // not read
		default:
			t.Fatalf("no value for field %s", field.Name)
		}
	}
	return line.appendJSON(nil)
}

// checkAgreement reports whether parsePlain accepts b, which it may only with the result of encoding/json.
func checkAgreement(t testing.TB, b []byte) bool {
	got := parsePlain(b)
	if got == nil {
		return false
	}
	want := new(Line)
	if err := json.Unmarshal(b, want); err != nil || !reflect.DeepEqual(got, want) {
		t.Fatalf("%q:\ngot  %+v\nwant %+v, %v", b, got, want, err)
	}
	return true
}

func TestPlainReaderAgreesOnEveryOneByteChange(t *testing.T) {
	testtier.Slow(t)
	short := &Line{Seq: 1, Kind: "open", Objects: []string{"0123456789abcdef"}}
	lines := testtier.Pick(t, [][]byte{fullLine(t)}, [][]byte{fullLine(t), short.appendJSON(nil), new(Line).appendJSON(nil)})
	for _, line := range lines {
		if !checkAgreement(t, line) {
			t.Fatalf("a line of appendJSON is left to encoding/json: %s", line)
		}
		for i := range len(line) + 1 {
			before, after := line[:i], line[min(i+1, len(line)):]
			checkAgreement(t, before)
			checkAgreement(t, slices.Concat(before, after))
			for c := range 256 {
				checkAgreement(t, slices.Concat(before, []byte{byte(c)}, after))
				checkAgreement(t, slices.Concat(before, []byte{byte(c)}, line[i:]))
			}
		}
	}
}

func TestOtherLinesAreLeftToEncodingJSON(t *testing.T) {
	for _, text := range []string{
		`{"seq":7,"detail":"a \"b\" \u003c"}`,
		`{"seq":7,"detail":"é"}`,
		`{"seq": 7}`,
		`{"prev":"a","seq":7}`,
		`{"seq":7,"later":true}`,
		`{"seq":7,"objects":[]}`,
		`{"seq":7,"epoch":-1}`,
	} {
		line, err := parse([]byte(text))
		if checkAgreement(t, []byte(text)) || err != nil || line.Seq != 7 {
			t.Errorf("%s: got %+v, %v; want line 7 from encoding/json", text, line, err)
		}
	}
}

func FuzzPlainReader(f *testing.F) {
	f.Add(fullLine(f))
	f.Add([]byte(`{"seq":0,"epoch":9223372036854775807,"objects":["0123456789abcdef"]}`))
	f.Fuzz(func(t *testing.T, b []byte) { checkAgreement(t, b) })
}
