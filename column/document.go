package column

import (
	"bytes"
	"encoding/json"
	"maps"
	"math/big"
	"slices"
)

// sameDocument reports whether two texts are the same JSON, as PostgreSQL compares jsonb:
// regardless of spaces, escapes, the order of members and the notation of numbers.
func sameDocument(a, b []byte) bool {
	var documents [2]any
	for i, text := range [][]byte{a, b} {
		decoder := json.NewDecoder(bytes.NewReader(text))
		decoder.UseNumber() // a float64 would hide lost digits
		if !json.Valid(text) || decoder.Decode(&documents[i]) != nil {
			return false
		}
	}
	return sameElement(documents[0], documents[1])
}

func sameElement(a, b any) bool {
	switch a := a.(type) {
	case map[string]any:
		b, ok := b.(map[string]any)
		return ok && maps.EqualFunc(a, b, sameElement)
	case []any:
		b, ok := b.([]any)
		return ok && slices.EqualFunc(a, b, sameElement)
	case json.Number:
		b, ok := b.(json.Number)
		return ok && sameNumber(a, b)
	}
	return a == b
}

func sameNumber(a, b json.Number) bool {
	if a == b {
		return true
	}
	x, xFits := new(big.Rat).SetString(string(a))
	y, yFits := new(big.Rat).SetString(string(b))
	return xFits && yFits && x.Cmp(y) == 0
}
