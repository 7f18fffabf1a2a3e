//go:build linux || darwin

package compat

import (
	"archive/tar"
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"
)

// honourInputRecords requires that the release's outputs count as current by their extended
// attribute. By their times they do not, since their inputs have just been unpacked.
func (f fixture) honourInputRecords() {
	const attribute = "user.tae.input"
	frozen := f.unpackTar("stamps.tar")

	// With its own content, the plaintext would be skipped without a record too.
	const opened = "stamps/opened/short"
	f.check(os.WriteFile(f.path(opened), make([]byte, frozen[opened].Size), 0o600))
	f.check(os.Chtimes(f.path(opened), frozen[opened].ModTime, frozen[opened].ModTime))

	for _, c := range []struct{ command, input, output string }{
		{"decrypt", "stamps/sealed/short.tae", opened}, // first, since an attribute changes the input
		{"encrypt", "stamps/plain/short", "stamps/sealed/short.tae"},
	} {
		skip := func(code int) {
			f.Helper()
			f.run(code, "tae-client", c.command, "--skip-existing", "--output-dir", filepath.Dir(c.output), filepath.Dir(c.input))
		}
		skip(20)

		// The time of the last change is the one part of a file that cannot be restored.
		var input unix.Stat_t
		f.check(unix.Stat(f.path(c.input), &input))
		fields := strings.Fields(frozen[c.output].PAXRecords["SCHILY.xattr."+attribute])
		if len(fields) < 4 || fields[3] != fmt.Sprint(frozen[c.input].ChangeTime.UnixNano()) {
			f.Fatalf("%s has the record %q", c.output, fields)
		}
		fields[3] = fmt.Sprint(input.Ctim.Nano())
		err := unix.Setxattr(f.path(c.output), attribute, []byte(strings.Join(fields, " ")), 0)
		if errors.Is(err, errors.ErrUnsupported) {
			f.Skip("the file system has no extended attributes")
		}
		f.check(err)
		skip(0)
	}
}

// unpackTar restores files with their modification times, and returns their headers by name.
func (f fixture) unpackTar(name string) map[string]*tar.Header {
	headers := map[string]*tar.Header{}
	for archive := tar.NewReader(bytes.NewReader(f.read(name))); ; {
		h, err := archive.Next()
		if err == io.EOF {
			return headers
		}
		f.check(err)
		content, err := io.ReadAll(archive)
		f.check(err)
		f.check(os.MkdirAll(filepath.Dir(f.path(h.Name)), 0o700))
		f.check(os.WriteFile(f.path(h.Name), content, 0o600))
		f.check(os.Chtimes(f.path(h.Name), h.ModTime, h.ModTime))
		headers[h.Name] = h
	}
}
