package repotest

import (
	"go/ast"
	"go/doc"
	"go/parser"
	"go/token"
	"path/filepath"
	"slices"
	"testing"

	"github.com/tae/tae/internal/testing/must"
)

// Once any struct of a package embeds error, go doc takes error for one of the package's types. A function
// that returns (*T, error) then belongs to no single type, and the summary no longer lists it under T.
func TestGoDocListsConstructorsUnderTheirTypes(t *testing.T) {
	for dir, constructors := range map[string]map[string]string{
		"client":  {"Client": "Open"},
		"column":  {"Table": "Open", "Codec": "OpenCodec"},
		"compute": {"Dataset": "ParseDataset"},
	} {
		names, err := filepath.Glob(dir + "/*.go")
		must.Succeed(t, err)
		positions := token.NewFileSet()
		var files []*ast.File
		for _, name := range names {
			file, err := parser.ParseFile(positions, name, nil, parser.SkipObjectResolution)
			must.Succeed(t, err)
			files = append(files, file)
		}
		manual, err := doc.NewFromFiles(positions, files, dir, doc.AllDecls) // as go doc reads it
		must.Succeed(t, err)

		for typeName, constructor := range constructors {
			isConstructor := func(f *doc.Func) bool { return f.Name == constructor }
			listsIt := func(d *doc.Type) bool { return d.Name == typeName && slices.ContainsFunc(d.Funcs, isConstructor) }
			if !slices.ContainsFunc(manual.Types, listsIt) {
				t.Errorf("%s.%s is not listed under %s; does a struct embed error?", dir, constructor, typeName)
			}
		}
	}
}
