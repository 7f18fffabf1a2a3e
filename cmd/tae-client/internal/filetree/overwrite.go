package filetree

import (
	"fmt"
	"io/fs"
	"os"
)

// A fileSet finds a file under any of its names.
type fileSet map[sizeAndTime][]fs.FileInfo

// sizeAndTime narrows the search, because a file's identity can only be compared.
type sizeAndTime struct{ size, modified int64 }

func keyOf(info fs.FileInfo) sizeAndTime {
	return sizeAndTime{info.Size(), info.ModTime().UnixNano()}
}

func (s fileSet) add(info fs.FileInfo) {
	key := keyOf(info)
	s[key] = append(s[key], info)
}

// find returns nil if the set lacks the file.
func (s fileSet) find(info fs.FileInfo) fs.FileInfo {
	for _, other := range s[keyOf(info)] {
		if os.SameFile(info, other) {
			return other
		}
	}
	return nil
}

// checkReplaceable returns nil if the job does not need the outdated output of e.
func (r *run) checkReplaceable(e entry, existing fs.FileInfo) error {
	if r.inputs.find(existing) != nil {
		return fmt.Errorf("%s is also an input, so it is not replaced; choose another --output-dir", quote(e.out))
	}
	if r.Protect == nil {
		return nil
	}
	return r.Protect(e.out)
}
