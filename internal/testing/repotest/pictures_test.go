package repotest

import (
	"encoding/xml"
	"errors"
	"io"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// outside finds what a picture would load from elsewhere, or run.
var outside = regexp.MustCompile(`(?i)<script|<image|<foreignObject|@import|url\(\s*[^#)\s]|href\s*=\s*"[^#]|\son\w+\s*=`)

// pictureFaults says what is wrong with a picture, "" when nothing is.
func pictureFaults(svg string) string {
	d := xml.NewDecoder(strings.NewReader(svg))
	for {
		_, err := d.Token()
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return err.Error()
		}
	}
	return outside.FindString(svg)
}

// The pictures of the documentation are well formed and need nothing from elsewhere; those
// drawn by hand can be read on dark pages too, are small, and are shown.
func TestPictures(t *testing.T) {
	files, err := filepath.Glob("docs/*.svg")
	if err != nil || len(files) < 3 {
		t.Fatal(files, err)
	}
	for _, file := range files {
		if fault := pictureFaults(read(t, file)); fault != "" {
			t.Errorf("%s: %s", file, fault)
		}
	}
	for file, page := range map[string]string{"docs/architecture.svg": "README.md", "docs/rotation.svg": "docs/concepts.md"} {
		svg := read(t, file)
		if !strings.Contains(svg, "prefers-color-scheme: dark") || !strings.Contains(svg, "<desc") || len(svg) > 8<<10 {
			t.Errorf("%s: no dark colours, no description, or %d bytes", file, len(svg))
		}
		from, err := filepath.Rel(filepath.Dir(page), file)
		if err != nil || !strings.Contains(read(t, page), "]("+from+")") {
			t.Errorf("%s does not show %s", page, file)
		}
	}
	for _, bad := range []string{"<svg><g></svg>", `<svg><image/></svg>`, `<svg><a href="https://example.org"/></svg>`, `<svg style="fill:url(https://x)"/>`, `<svg onload="x()"/>`} {
		if pictureFaults(bad) == "" {
			t.Errorf("%s passes", bad)
		}
	}
}
