package audit

import (
	"bytes"
	"strconv"
	"strings"

	"github.com/tae/tae/internal/base/plainjson"
)

// parsePlain is the mirror of appendJSON, and returns what json.Unmarshal would, several times as
// fast. It returns nil for all else: escapes, white space, other fields or another order.
func parsePlain(b []byte) *Line {
	r := plainReader{rest: b}
	l := new(Line)
	if !r.skip(`{"seq":`) {
		return nil
	}
	l.Seq = r.number(64)
	l.Time = r.stringField(`,"ts":`)
	l.Node = r.stringField(`,"node":`)
	l.Kind = r.stringField(`,"kind":`)
	l.Op = r.stringField(`,"op":`)
	l.Client = r.stringField(`,"client":`)
	l.Keyset = r.stringField(`,"keyset":`)
	l.Epoch = r.intField(`,"epoch":`)
	l.ToEpoch = r.intField(`,"to_epoch":`)
	l.Quorum = r.intsField(`,"quorum":[`)
	l.Items = r.intField(`,"items":`)
	l.Request = r.stringField(`,"request":`)
	l.Result = r.stringField(`,"result":`)
	l.Detail = r.stringField(`,"detail":`)
	l.Objects = r.idsField(`,"objects":[`)
	l.RotatedTo = r.idsField(`,"rotated_to":[`)
	l.Rejected = r.intField(`,"rejected":`)
	if r.skip(`,"expired":`) {
		l.Expired = r.number(64)
	}
	l.ExpiredHash = r.stringField(`,"expired_hash":`)
	l.Key = r.stringField(`,"key":`)
	l.Address = r.stringField(`,"address":`)
	l.Prev = r.stringField(`,"prev":`)
	if string(r.rest) != "}" {
		return nil
	}
	return l
}

// A plainReader consumes a line. Its methods for fields return zero if the key is not next. After
// an error nothing is left, so that the closing brace is missing.
type plainReader struct{ rest []byte }

func (r *plainReader) fail() { r.rest = nil }

// skip consumes text if it is next.
func (r *plainReader) skip(text string) bool {
	if len(r.rest) < len(text) || string(r.rest[:len(text)]) != text {
		return false
	}
	r.rest = r.rest[len(text):]
	return true
}

// until consumes and returns what precedes the next end, which it consumes too.
func (r *plainReader) until(end byte) []byte {
	before, after, _ := bytes.Cut(r.rest, []byte{end})
	r.rest = after
	return before
}

// number reads an unsigned integer of at most so many bits.
func (r *plainReader) number(bits int) uint64 {
	digits := 0
	for digits < len(r.rest) && '0' <= r.rest[digits] && r.rest[digits] <= '9' {
		digits++
	}
	n, err := strconv.ParseUint(string(r.rest[:digits]), 10, bits)
	leadingZero := digits > 1 && r.rest[0] == '0'
	if err != nil || leadingZero {
		r.fail()
		return 0
	}
	r.rest = r.rest[digits:]
	return n
}

func (r *plainReader) int() int { return int(r.number(strconv.IntSize - 1)) }

func (r *plainReader) intField(key string) int {
	if !r.skip(key) {
		return 0
	}
	return r.int()
}

func (r *plainReader) intsField(opening string) []int {
	if !r.skip(opening) {
		return nil
	}
	list := []int{r.int()}
	for r.skip(",") {
		list = append(list, r.int())
	}
	if !r.skip("]") {
		r.fail()
	}
	return list
}

func (r *plainReader) stringField(key string) string {
	if !r.skip(key) {
		return ""
	}
	quoted := r.skip(`"`)
	text := r.until('"')
	if !quoted || !plainjson.Is(text) {
		r.fail()
	}
	return string(text)
}

// idsField reads a list of strings that have the length of an audit ID. They share one allocation.
func (r *plainReader) idsField(opening string) []string {
	const digits = 2 * IDSize
	const width = digits + len(`"",`)
	if !r.skip(opening) {
		return nil
	}
	text := string(r.until(']'))
	if (len(text)+1)%width != 0 { // the last has no comma
		r.fail()
		return nil
	}
	list := make([]string, 0, (len(text)+1)/width)
	for ; text != ""; text = strings.TrimPrefix(text[width-1:], ",") {
		id := text[1 : 1+digits]
		quoted := text[0] == '"' && text[1+digits] == '"'
		separated := len(text) < width || text[width-1] == ','
		if !quoted || !separated || !plainjson.Is(id) {
			r.fail()
			return nil
		}
		list = append(list, id)
	}
	return list
}
