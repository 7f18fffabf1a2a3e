//go:build unix

package filetree

import (
	"context"
	"io"
	"os"
	"slices"
	"testing"
	"unicode"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/cli/exit"
)

func TestNameIsBoundAsTheOutputDirectorySpellsIt(t *testing.T) {
	writeName := func(_ context.Context, dst client.File, _ *os.File, in Input) (Author, error) {
		_, err := io.WriteString(dst, in.Object)
		return Author{}, err
	}
	j := Job{BindsNames: true, Overwrite: true, Convert: writeName}

	create(t, "in/Invoices/a", "out/invoices/b.tae")
	if _, err := os.Stat("out/Invoices"); err != nil { // this file system tells the two apart
		expect(t, j, exit.OK, map[string]string{"in/Invoices/a": "encrypted"})
		wantContents(t, "out", map[string]string{"Invoices/a.tae": "Invoices/a.tae", "invoices/b.tae": "out/invoices/b.tae"})
	}

	// Now both spellings lead to a directory, but a listing shows only the first.
	create(t, "in/Invoices/a", "out/invoices/b.tae")
	defer func() { readOutputDir = os.ReadDir }()
	readOutputDir = func(dir string) ([]os.DirEntry, error) {
		children, err := os.ReadDir(dir)
		return slices.DeleteFunc(children, func(child os.DirEntry) bool { return child.Name() == "Invoices" }), err
	}
	expect(t, j, exit.OK, map[string]string{"in/Invoices/a": "-> out/invoices/a.tae"})
	wantContents(t, "out", map[string]string{"invoices/a.tae": "invoices/a.tae", "invoices/b.tae": "out/invoices/b.tae"})
}

// The shortcut for ASCII must agree with the names that fold to ASCII, such as one with the Kelvin sign.
func TestFoldOfASCII(t *testing.T) {
	for r := range rune(unicode.MaxASCII + 1) {
		if got, want := fold(string(r)+"K"), fold(string(r)+"\u212a"); got != want {
			t.Errorf("%q: got %q, want %q", r, got, want)
		}
	}
}
