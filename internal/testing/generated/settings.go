package generated

import (
	"go/ast"
	"reflect"
	"strings"
	"testing"

	"github.com/tae/tae/internal/cluster/config"
)

// Settings returns a table of the settings in a structure of package config. The meaning of
// each is the comment of its field. Its default is its value in defaults, unless the comment
// ends in "Default: TEXT.", as it must where the value depends on the machine or on other settings.
func Settings(t *testing.T, structure string, defaults []config.Setting) string {
	t.Helper()
	structures := map[string]*ast.StructType{}
	inspect(t, "internal/cluster/config", `yaml:"`, func(node ast.Node) {
		if spec, ok := node.(*ast.TypeSpec); ok {
			structures[spec.Name.Name], _ = spec.Type.(*ast.StructType)
		}
	})
	comments := map[string]string{}
	readComments(structures, structure, "", comments)

	table := Header("Setting", "Default", "Meaning")
	for _, s := range defaults {
		meaning, value, described := strings.Cut(comments[s.Name], " Default: ")
		if meaning == "" {
			t.Errorf("the field of setting %s has no comment", s.Name)
		}
		if !described {
			value = code(s.Value)
		}
		table += Row(code(s.Name), strings.TrimSuffix(value, "."), meaning)
	}
	return table
}

// readComments adds the comments of a structure's fields, by the names of their settings.
func readComments(structures map[string]*ast.StructType, structure, prefix string, comments map[string]string) {
	for _, field := range structures[structure].Fields.List {
		if field.Tag == nil {
			continue
		}
		tag := reflect.StructTag(strings.Trim(field.Tag.Value, "`"))
		name, _, _ := strings.Cut(tag.Get("yaml"), ",")
		comments[prefix+name] = strings.Join(strings.Fields(field.Doc.Text()+field.Comment.Text()), " ")
		if inner, ok := field.Type.(*ast.Ident); ok && structures[inner.Name] != nil {
			readComments(structures, inner.Name, prefix+name+".", comments)
		}
	}
}
