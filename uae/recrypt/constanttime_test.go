package recrypt

import (
	"go/ast"
	"go/parser"
	gotoken "go/token"
	"path/filepath"
	"strings"
	"testing"
)

// Every scalar here is a key, or derived from one. Both curve libraries call a method VarTime if
// its time depends on the scalar.
func TestKeysMeetOnlyConstantTimeMultiplication(t *testing.T) {
	names, err := filepath.Glob("*.go")
	if err != nil {
		t.Fatal(err)
	}
	multiplications := 0
	for _, name := range names {
		if strings.HasSuffix(name, "_test.go") {
			continue
		}
		file, err := parser.ParseFile(gotoken.NewFileSet(), name, nil, 0)
		if err != nil {
			t.Fatal(err)
		}
		for node := range ast.Preorder(file) {
			selector, ok := node.(*ast.SelectorExpr)
			if !ok || !strings.Contains(selector.Sel.Name, "Mul") {
				continue
			}
			multiplications++
			if selector.Sel.Name != "ScalarMult" {
				t.Errorf("%s: got a call of %s, want only ScalarMult", name, selector.Sel.Name)
			}
		}
	}
	if multiplications == 0 {
		t.Error("got no multiplication, so this test no longer sees the PRF")
	}
}
