package filetree

import (
	"os"
	"path"
	"strings"
	"unicode"

	"golang.org/x/text/cases"
	"golang.org/x/text/unicode/norm"
)

// fold gives the same result for names that some file system takes for one.
func fold(name string) string {
	if !strings.ContainsFunc(name, func(r rune) bool { return r > unicode.MaxASCII }) {
		return strings.ToLower(name) // the same result, several times as fast
	}
	return cases.Fold().String(norm.NFD.String(name))
}

// readOutputDir is os.ReadDir. Tests replace it, to imitate a file system that ignores case.
var readOutputDir = os.ReadDir

// respell gives each output the path under which a decryption will find it. A file system that ignores case
// keeps the spelling of an existing directory or file. Renaming that would strand the objects whose inputs are gone.
func (l *listing) respell() {
	stored := spellings{}
	for i := range l.entries {
		e := &l.entries[i]
		if e.err != nil {
			continue
		}

		out, object := l.job.OutputDir, ""
		for name := range strings.SplitSeq(e.object, "/") {
			name = stored.of(out, name)
			out = join(out, name)
			object = path.Join(object, name)
		}
		e.out, e.object = out, object
	}
}

// spellings has the names in each directory that has been read, by their folded form.
type spellings map[string]map[string][]string

// of returns the name in dir to which name leads, or name itself if there is none.
func (s spellings) of(dir, name string) string {
	if s[dir] == nil {
		s[dir] = readSpellings(dir)
	}

	similar := s[dir][fold(name)]
	if len(similar) != 1 || similar[0] == name {
		return name
	}
	if _, err := os.Lstat(join(dir, name)); err != nil { // this file system tells the two apart
		return name
	}
	return similar[0]
}

func readSpellings(dir string) map[string][]string {
	names := map[string][]string{}
	children, _ := readOutputDir(dir) // it may be write-only
	for _, child := range children {
		folded := fold(child.Name())
		names[folded] = append(names[folded], child.Name())
	}
	return names
}
