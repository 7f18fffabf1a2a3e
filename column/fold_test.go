package column

import (
	"bytes"
	"slices"
	"testing"
	"unicode"

	"github.com/tae/tae/column/internal/sqlschema"
)

// Stored indexes fix the folding, and docs/reference/column-types.md lists how it differs from Unicode's.
func TestFoldingExceptions(t *testing.T) {
	f := new(field)
	f.Fold = sqlschema.FoldUnicode
	same := func(a, b rune) bool {
		return bytes.Equal(f.folded([]byte(string(a))), f.folded([]byte(string(b))))
	}
	var apart []rune
	for r := range rune(0x20000) {
		if capital := unicode.ToUpper(r); capital != r && unicode.SimpleFold(r) != r && !same(r, capital) {
			apart = append(apart, r)
		}
	}
	want := []rune("µſ\u0345ςϐϑϕϖϰϱϵ\u1c80\u1c81\u1c82\u1c83\u1c84\u1c85\u1c86\u1c87\u1c88ẛ\u1fbe")
	if !slices.Equal(apart, want) {
		t.Errorf("got %U apart from their capitals, want %U", apart, want)
	}
	if !same('İ', 'i') || same('ı', 'I') {
		t.Error("İ must equal i, and ı must differ from I")
	}
}
