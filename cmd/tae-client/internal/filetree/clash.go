package filetree

import (
	"fmt"
	"os"
	"strings"
)

// noteClashes adds a failure wherever the job leaves both a directory NAME and an object NAME.tae, as when a file has
// taken a former directory's name. A restore could create only one of them. The new one is written all the same.
func (l *listing) noteClashes() {
	var names []string
	for _, e := range l.entries {
		name := strings.TrimSuffix(e.out, suffix)
		if e.err == nil && isDirectory(name) {
			names = append(names, name)
		}
	}
	for _, d := range l.dirs {
		if object, err := os.Lstat(d.out + suffix); err == nil && object.Mode().IsRegular() {
			names = append(names, d.out)
		}
	}

	for _, name := range names {
		err := fmt.Errorf("this directory and %s would be restored under one name; move the outdated one out of the tree", quote(name+suffix))
		l.entries = append(l.entries, entry{in: name, err: err})
	}
}

func isDirectory(path string) bool {
	info, err := os.Lstat(path)
	return err == nil && info.IsDir()
}
