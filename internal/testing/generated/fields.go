package generated

import (
	"cmp"
	"encoding"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/tae/tae/internal/testing/must"
)

var codeSpan = regexp.MustCompile("`([^`]+)`")

// CheckFields compares the JSON fields of T, at any depth, with the table under a command's heading
// in docs/reference/json.md. It leaves out the fields whose dotted paths begin with one of except.
func CheckFields[T any](t *testing.T, command string, except ...string) {
	t.Helper()
	page, err := os.ReadFile(filepath.Join(root, "docs/reference/json.md"))
	must.Succeed(t, err)
	_, section, _ := strings.Cut(string(page), "\n### "+command+"\n")
	section, _, _ = strings.Cut(section, "\n#")

	described, printed := describedFields(section), printedFields(reflect.TypeFor[T](), "")
	for _, prefix := range except {
		printed = slices.DeleteFunc(printed, func(path string) bool { return strings.HasPrefix(path, prefix) })
	}
	for _, path := range printed {
		if !slices.Contains(described, path) {
			t.Errorf("docs/reference/json.md lacks the field %s of %s", path, command)
		}
	}
	for _, path := range described {
		if !slices.Contains(printed, path) {
			t.Errorf("docs/reference/json.md has the field %s, which %s does not print", path, command)
		}
	}
}

// describedFields reads a table whose second column has fields, and whose first has the paths of the
// objects that contain them.
func describedFields(section string) (paths []string) {
	for line := range strings.Lines(section) {
		cells := strings.Split(line, "|")
		if len(cells) < 4 {
			continue
		}
		parents := codeSpan.FindAllStringSubmatch(cells[1], -1)
		for _, field := range codeSpan.FindAllStringSubmatch(cells[2], -1) {
			if len(parents) == 0 {
				paths = append(paths, field[1])
			}
			for _, parent := range parents {
				paths = append(paths, parent[1]+"."+field[1])
			}
		}
	}
	return paths
}

// printedFields lists the paths of a type's JSON fields. Lists and maps add nothing to a path.
func printedFields(t reflect.Type, prefix string) (paths []string) {
	for t.Kind() == reflect.Pointer || t.Kind() == reflect.Slice || t.Kind() == reflect.Map {
		t = t.Elem()
	}
	if t.Kind() != reflect.Struct || t.Implements(reflect.TypeFor[encoding.TextMarshaler]()) {
		return nil
	}
	for field := range t.Fields() {
		switch name, _, _ := strings.Cut(field.Tag.Get("json"), ","); {
		case field.Anonymous && name == "":
			paths = append(paths, printedFields(field.Type, prefix)...)
		case field.IsExported() && name != "-":
			path := prefix + cmp.Or(name, field.Name)
			paths = append(paths, path)
			paths = append(paths, printedFields(field.Type, path+".")...)
		}
	}
	return paths
}
