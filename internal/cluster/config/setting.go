package config

import (
	"encoding"
	"fmt"
	"io"
	"reflect"
	"strconv"
	"strings"
	"text/tabwriter"

	"github.com/tae/tae/internal/base/units"
)

// A Setting is one value of a configuration file, with its origin.
type Setting struct {
	Name  string `json:"name"` // as in the file, for example limits.workers
	Value string `json:"value"`
	From  string `json:"from"` // the path of a file, the name of a variable, or Default
	// Variable is the environment variable that takes precedence over the file.
	Variable string `json:"variable"`
}

// Default is the origin of a value that neither file nor environment set.
const Default = "default"

// origins has the origin of each setting, by name. A setting that is not in it has its
// default.
type origins map[string]string

// A leaf is a field of a configuration structure that has one setting.
type leaf struct {
	name  string
	value reflect.Value
	path  bool
}

// paths are the settings that are file names.
var paths = map[string]bool{"cluster": true, "policy": true, "passphrase.file": true, "audit.dir": true, "backup.dir": true, "key_file": true}

// sizes are the settings that count bytes, and so take a unit such as MiB.
var sizes = map[string]bool{"audit.max_bytes": true, "audit.retain_bytes": true}

// leaves returns the settings of a configuration structure, in the order of its fields.
// The version is not a setting.
func leaves(v any) []leaf { return appendLeaves(nil, "", reflect.ValueOf(v).Elem()) }

func appendLeaves(list []leaf, prefix string, v reflect.Value) []leaf {
	for i := range v.NumField() {
		field := v.Type().Field(i)
		name := prefix + yamlKey(field)
		switch {
		case !field.IsExported() || name == "version":
		case field.Type.Kind() == reflect.Struct:
			list = appendLeaves(list, name+".", v.Field(i))
		default:
			list = append(list, leaf{name, v.Field(i), paths[name]})
		}
	}
	return list
}

// text returns the value as a user writes it.
func (l leaf) text() string {
	v := l.value
	if v.Kind() == reflect.Pointer {
		if v.IsNil() {
			return ""
		}
		v = v.Elem()
	}
	switch x := v.Interface().(type) {
	case encoding.TextMarshaler:
		b, err := x.MarshalText()
		if err != nil {
			return err.Error()
		}
		return string(b)
	case []string:
		return strings.Join(x, ",")
	default:
		return fmt.Sprint(x)
	}
}

// set sets the value from text, which comes from an environment variable. Its errors do
// not repeat the text: a user who mixes up two variables may have put a secret there.
func (l leaf) set(text string) error {
	v := l.value
	if v.Kind() == reflect.Pointer {
		v.Set(reflect.New(v.Type().Elem()))
		v = v.Elem()
	}
	if u, ok := v.Addr().Interface().(encoding.TextUnmarshaler); ok {
		return u.UnmarshalText([]byte(text))
	}
	if sizes[l.name] {
		size, err := units.ParseSize(text)
		v.SetInt(size)
		return err
	}
	switch v.Kind() {
	case reflect.String:
		v.SetString(text)
	case reflect.Slice:
		v.Set(reflect.ValueOf(strings.Split(text, ",")))
	case reflect.Bool:
		b, err := strconv.ParseBool(text)
		if err != nil {
			return fmt.Errorf("is neither true nor false")
		}
		v.SetBool(b)
	case reflect.Int, reflect.Int64:
		n, err := strconv.ParseInt(text, 10, v.Type().Bits())
		if err != nil {
			return fmt.Errorf("is not a whole number")
		}
		v.SetInt(n)
	default:
		panic("internal error: setting " + l.name + " is of a kind that no variable sets")
	}
	return nil
}

// widestValue is the length in bytes up to which a value stands in the table. A backup recipient has about 2,000.
const widestValue = 100

// PrintSettings writes the settings as a table for people, and longer values below it.
func PrintSettings(w io.Writer, list []Setting) error {
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	fmt.Fprintln(t, "SETTING\tVALUE\tFROM\tVARIABLE")
	var below string
	for _, s := range list {
		if len(s.Value) > widestValue {
			below += fmt.Sprintf("\n%s: %s\n", s.Name, s.Value)
			s.Value = "(below)"
		}
		fmt.Fprintf(t, "%s\t%s\t%s\t%s\n", s.Name, s.Value, s.From, s.Variable)
	}
	fmt.Fprint(t, below)
	return t.Flush()
}

// settings returns the settings of a configuration. Settings that were not set have their
// value from defaults.
func settings(v any, from origins, prefix string, defaults map[string]string) []Setting {
	var list []Setting
	for _, l := range leaves(v) {
		s := Setting{Name: l.name, Value: l.text(), From: from[l.name], Variable: variable(prefix, l.name)}
		if s.From == "" || l.unset() {
			s.From = Default
			if text, ok := defaults[l.name]; ok {
				s.Value = text
			}
		}
		list = append(list, s)
	}
	return list
}

// unset reports whether the value is the same as that of a setting that is not in the
// file.
func (l leaf) unset() bool {
	switch l.value.Kind() {
	case reflect.Bool:
		return false
	case reflect.Slice:
		return l.value.Len() == 0
	}
	return l.value.IsZero()
}
