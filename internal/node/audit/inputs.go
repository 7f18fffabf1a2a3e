package audit

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

const gzipSuffix = ".gz"

// Inputs are the files that the arguments of a command stand for.
type Inputs struct {
	Files []string
	// Damaged are the ends that nodes have set aside after a power cut. They belong to no chain, but can be searched.
	Damaged []string
	skipped []string
}

// ListInputs replaces each directory with its audit files, plain or gzipped. A directory that has
// none, such as a copy of a shipped log, stands for the directories below it.
func ListInputs(args []string) (in Inputs, err error) {
	for _, name := range args {
		info, err := os.Stat(name)
		if err != nil {
			return in, err
		}
		if !info.IsDir() && isDamagedEnd(name) {
			in.Damaged = append(in.Damaged, name)
			continue
		}
		if !info.IsDir() {
			in.Files = append(in.Files, name)
			continue
		}
		before := len(in.Files)
		if err := in.addDir(name); err != nil {
			return in, err
		}
		if len(in.Files) == before {
			return in, fmt.Errorf("%s: contains no audit files", name)
		}
	}
	if len(in.Files) == 0 { // then nothing verifies
		in.Files = in.Damaged
	}
	in.Damaged = distinct(in.Damaged)
	return in, nil
}

func (in *Inputs) addDir(dir string) error {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	before := len(in.Files)
	var below []string
	for _, e := range entries {
		switch name := filepath.Join(dir, e.Name()); {
		case e.IsDir():
			below = append(below, name)
		case isAuditFile(e):
			in.Files = append(in.Files, name)
		case isDamagedEnd(name):
			in.Damaged = append(in.Damaged, name)
		case strings.HasPrefix(e.Name(), prefix), isRenamedLog(name), isLinkToDir(name, e): // following links could go in circles
			in.skipped = append(in.skipped, name)
		}
	}
	isLog := len(in.Files) > before
	for _, name := range below {
		if !isLog {
			if err := in.addDir(name); err != nil {
				return err
			}
			continue
		}
		// What an operator has put aside within a log need not continue it.
		var aside Inputs
		_ = aside.addDir(name) // such as lost+found
		in.skipped = slices.Concat(in.skipped, aside.Files, aside.Damaged, aside.skipped)
	}
	return nil
}

func isAuditFile(e fs.DirEntry) bool {
	return strings.HasPrefix(e.Name(), prefix) && strings.HasSuffix(strings.TrimSuffix(e.Name(), gzipSuffix), suffix)
}

// isRenamedLog recognizes a file such as n1.jsonl by its first line, since receipts and the results
// of a search may have that suffix too.
func isRenamedLog(name string) bool {
	if !strings.Contains(filepath.Base(name), suffix) || !isRegular(name) {
		return false
	}
	r, err := openLines(name)
	if err != nil {
		return true // it may be one
	}
	defer r.close()
	b, _ := r.next()
	link := linkOf(b)
	return link.Seq > 0 && link.Prev != ""
}

func isLinkToDir(name string, e fs.DirEntry) bool {
	if e.Type()&fs.ModeSymlink == 0 {
		return false
	}
	info, err := os.Stat(name)
	return err == nil && info.IsDir()
}

// Warnings name what may hold entries, and is not among Files.
func (in Inputs) Warnings() (texts []string) {
	given := map[string]bool{}
	for _, name := range slices.Concat(in.Files, in.Damaged) {
		for name = filepath.Clean(name); !given[name]; name = filepath.Dir(name) {
			given[name] = true
		}
	}
	for _, name := range distinct(in.skipped) {
		if !given[name] {
			texts = append(texts, fmt.Sprintf("skipped %q; if it has entries, pass it by name, as plain text or gzipped", name))
		}
	}
	if more := len(texts) - maxProblems; more > 0 {
		texts = append(texts[:maxProblems], fmt.Sprintf("skipped %d more files", more))
	}
	return texts
}
