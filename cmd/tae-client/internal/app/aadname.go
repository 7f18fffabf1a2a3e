package app

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/spf13/cobra"
	"golang.org/x/text/unicode/norm"

	"github.com/tae/tae/internal/cli/exit"
)

// AddFromName adds --aad-from-name, whose help says which flags it needs.
func (a *AADFlags) AddFromName(c *cobra.Command, needs string) {
	a.offersNames = true
	c.Flags().BoolVar(&a.FromName, "aad-from-name", false,
		"with "+needs+": each file's associated data is its relative path without .tae, after any prefix from --aad or --aad-file")
}

// Given reports whether --aad or --aad-file is set.
func (a *AADFlags) Given() bool { return a.text != "" || a.file != "" }

// For returns the associated data of one of many objects (docs/spec/outputs.md). aad is the result of Read, and
// object is the path of the encrypted file, with slashes, relative to the top of its tree.
func (a *AADFlags) For(aad []byte, object string) ([]byte, error) {
	if !a.FromName {
		return aad, nil
	}
	if !utf8.ValidString(object) {
		return nil, exit.With(exit.Input, errors.New("its path is not UTF-8, which --aad-from-name needs to give the same bytes on every system; rename it"))
	}

	// Some file systems and copying programs decompose the accents of a name.
	name := norm.NFC.String(strings.TrimSuffix(object, ".tae"))
	return slices.Concat(aad, []byte(name)), nil
}

var errOpenPrefix = errors.New("the prefix of --aad-from-name ends with a letter or digit, so it does not keep trees apart, as with customer-1 and customer-12")

// CheckPrefix refuses the result of Read as the prefix of a new tree in dir, if a path could continue its last word.
// A tree that has objects gets only a warning, since no command could decrypt one with two prefixes.
func (a *AADFlags) CheckPrefix(prefix []byte, dir string, warn func(error)) error {
	last, _ := utf8.DecodeLastRune(prefix)
	endsInWord := unicode.In(last, unicode.Letter, unicode.Mark, unicode.Number)
	if !a.FromName || !endsInWord {
		return nil
	}

	if hasObjects(dir) {
		warn(fmt.Errorf("%w; encrypt into a new directory with a prefix that ends with /", errOpenPrefix))
		return nil
	}
	return exit.With(exit.Usage, fmt.Errorf("%w; end it with /", errOpenPrefix))
}

// hasObjects reports whether a tree was begun in dir. Other entries, such as lost+found, do not show that.
func hasObjects(dir string) (found bool) {
	_ = filepath.WalkDir(dir+string(filepath.Separator), func(_ string, d fs.DirEntry, err error) error {
		if found = err == nil && !d.IsDir() && strings.HasSuffix(d.Name(), ".tae"); found {
			return fs.SkipAll
		}
		return nil // what cannot be read is no tree of this user
	})
	return found
}
