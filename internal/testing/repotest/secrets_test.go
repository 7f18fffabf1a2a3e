//go:build system

package repotest

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"golang.org/x/tools/go/packages"
)

// secretTypes are compared in constant time only. A comparison that stops at the first
// difference tells how far a guess was right.
var secretTypes = []string{module + "internal/secret.Bytes", module + "protocol.Rho"}

// variableTime are functions that stop at the first difference.
var variableTime = map[string]bool{"bytes.Equal": true, "bytes.Compare": true, "reflect.DeepEqual": true, "slices.Equal": true, "slices.Compare": true, "strings.Compare": true, "cmp.Compare": true}

// constantTime are functions whose arguments are plain bytes, among them secrets or what only
// somebody with the keys can know. They must compare with crypto/subtle, and not with ==.
var constantTime = []string{"dprf.Share.VerifyEach", "protocol.encryptRequest.checkOpening", "protocol.Header.fits", "secret.Bytes.Equal", "protocol.Header.planted"}

// branchFree are functions that accumulate differences of such bytes. They may compare indices only.
var branchFree = []string{"dprf.Share.tagDifferences", "protocol.Header.planted"}

// plantedIn is the file to which planted is appended; it imports bytes. With an overlay,
// all dependencies would be type-checked from source.
const plantedIn = "/protocol/object.go"

const planted = `
//line planted.go:1
func plantedEqual(a, b Rho) bool { return a == b }

func plantedBytes(a, b Rho) bool { return bytes.Equal(a[:], b[:]) }

func (h *Header) planted(tag, want [16]byte) bool { return tag == want }
`

// Nothing compares a secret in variable time, and the check finds what is planted.
func TestSecretsAreComparedInConstantTime(t *testing.T) {
	found := variableTimeComparisons(t)
	control := 0
	for _, f := range found {
		if strings.Contains(f, "planted.go") {
			control++
			continue
		}
		t.Error(f)
	}
	if control != 4 {
		t.Errorf("%d of 4 planted faults found", control)
	}
}

func parsePlanted(fset *token.FileSet, name string, src []byte) (*ast.File, error) {
	if strings.HasSuffix(filepath.ToSlash(name), plantedIn) {
		src = slices.Concat(src, []byte(planted))
	}
	return parser.ParseFile(fset, name, src, 0)
}

func variableTimeComparisons(t *testing.T) (found []string) {
	t.Helper()
	list, err := packages.Load(&packages.Config{Mode: packages.NeedName | packages.NeedTypes | packages.NeedSyntax | packages.NeedTypesInfo | packages.NeedImports |
		packages.NeedFiles, ParseFile: parsePlanted}, "./...")
	if err != nil {
		t.Fatal(err)
	}
	seen := map[string]bool{}
	for _, p := range list {
		for _, err := range p.Errors {
			t.Fatal(err)
		}
		report := func(pos token.Pos, what string) {
			found = append(found, fmt.Sprintf("%s: %s of a secret; use crypto/subtle", p.Fset.Position(pos), what))
		}
		for _, f := range p.Syntax {
			ast.Inspect(f, func(n ast.Node) bool {
				switch n := n.(type) {
				case *ast.FuncDecl:
					name := methodName(p.Name, n)
					if seen[name] = true; slices.Contains(constantTime, name) && !callsConstantTime(p.TypesInfo, n) {
						report(n.Pos(), name+" without a constant-time comparison")
					}
					if slices.Contains(branchFree, name) && comparesData(p.TypesInfo, n) {
						report(n.Pos(), name+" compares data")
					}
				case *ast.BinaryExpr:
					if (n.Op == token.EQL || n.Op == token.NEQ) && (holdsSecret(p.TypesInfo, n.X) || holdsSecret(p.TypesInfo, n.Y)) {
						report(n.Pos(), n.Op.String())
					}
				case *ast.CallExpr:
					if name := calledFunction(p.TypesInfo, n); variableTime[name] {
						for _, arg := range n.Args {
							if holdsSecret(p.TypesInfo, arg) {
								report(n.Pos(), name)
								break
							}
						}
					}
				}
				return true
			})
		}
	}
	for _, name := range slices.Concat(constantTime, branchFree) {
		if !seen[name] {
			found = append(found, name+" is listed here, and gone")
		}
	}
	return found
}

// methodName returns a method's name with its package and type, without the star.
func methodName(pkg string, f *ast.FuncDecl) string {
	if f.Recv == nil {
		return pkg + "." + f.Name.Name
	}
	return pkg + "." + strings.TrimPrefix(types.ExprString(f.Recv.List[0].Type), "*") + "." + f.Name.Name
}

func comparesData(info *types.Info, f *ast.FuncDecl) (compares bool) {
	ast.Inspect(f, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.BinaryExpr:
			compares = compares || n.Op.Precedence() == token.EQL.Precedence() && info.TypeOf(n.X) != types.Typ[types.Int]
		case *ast.CallExpr:
			compares = compares || variableTime[calledFunction(info, n)]
		}
		return true
	})
	return compares
}

func callsConstantTime(info *types.Info, f *ast.FuncDecl) (calls bool) {
	want := "subtle.ConstantTimeCompare"
	if f.Name.Name == "VerifyEach" { // it gets one word from tagDifferences; see branchFree
		want = "subtle.ConstantTimeEq"
	}
	ast.Inspect(f, func(n ast.Node) bool {
		call, ok := n.(*ast.CallExpr)
		calls = calls || ok && calledFunction(info, call) == want
		return true
	})
	return calls
}

func calledFunction(info *types.Info, call *ast.CallExpr) string {
	fun := ast.Unparen(call.Fun)
	if index, ok := fun.(*ast.IndexExpr); ok {
		fun = index.X
	}
	selector, ok := fun.(*ast.SelectorExpr)
	if !ok {
		return ""
	}
	if f, ok := info.Uses[selector.Sel].(*types.Func); ok && f.Pkg() != nil {
		return f.Pkg().Name() + "." + f.Name()
	}
	return ""
}

// holdsSecret reports whether an expression is of a secret type, or a slice of one, or what
// one exposes.
func holdsSecret(info *types.Info, e ast.Expr) bool {
	e = ast.Unparen(e)
	if isSecret(info.TypeOf(e)) {
		return true
	}
	switch e := e.(type) {
	case *ast.SliceExpr:
		return holdsSecret(info, e.X)
	case *ast.StarExpr:
		return holdsSecret(info, e.X)
	case *ast.UnaryExpr:
		return e.Op == token.AND && holdsSecret(info, e.X)
	case *ast.CallExpr:
		if s, ok := e.Fun.(*ast.SelectorExpr); ok && s.Sel.Name == "Expose" {
			return isSecret(info.TypeOf(s.X))
		}
	}
	return false
}

func isSecret(t types.Type) bool {
	if _, ok := t.(*types.Pointer); ok { // comparing pointers compares no secret
		return false
	}
	named, ok := types.Unalias(t).(*types.Named)
	if !ok || named.Obj().Pkg() == nil {
		return false
	}
	name := named.Obj().Pkg().Path() + "." + named.Obj().Name()
	for _, s := range secretTypes {
		if s == name {
			return true
		}
	}
	return false
}
