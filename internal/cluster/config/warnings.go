package config

import (
	"cmp"
	"fmt"
	"hash/maphash"
	"log/slog"
	"reflect"
	"strconv"
	"strings"
	"sync"

	"go.yaml.in/yaml/v3"

	"github.com/tae/tae/internal/base/lazyregexp"
)

// A file may be valid and yet not mean what it seems to say. It keeps its meaning, because nodes of
// different releases must read one file alike, and draws warnings. These go to one destination
// for the whole process, so that none of the many places that load a file can drop them.
var destination struct {
	sync.Mutex
	warn func(string)
	told map[uint64]bool // by a hash of the file's text, since a command may load a file repeatedly
}

var textSeed = maphash.MakeSeed()

// SetWarnings sets the function that receives the warnings about each file that this process reads
// from now on, once for each content. No two calls of it overlap. The default logs to slog.Default.
func SetWarnings(warn func(text string)) {
	destination.Lock()
	defer destination.Unlock()
	destination.warn = warn
	destination.told = nil
}

// A Loader reads the files of a client within an application, which has its own log.
type Loader struct {
	Log *slog.Logger // if not nil, receives the warnings in place of slog.Default
}

// publish passes on the warnings about a file that has this text.
func (d *decoder) publish(file string, text []byte) {
	if len(d.warnings) == 0 {
		return
	}
	id := maphash.Bytes(textSeed, text)
	destination.Lock()
	defer destination.Unlock()
	if destination.told[id] {
		return
	}
	if destination.told == nil || len(destination.told) == maxTold {
		destination.told = map[uint64]bool{}
	}
	destination.told[id] = true
	for _, warning := range d.warnings {
		if destination.warn == nil {
			cmp.Or(d.log, slog.Default()).Warn(file + ": " + warning)
		} else {
			destination.warn(file + ": " + warning)
		}
	}
}

// warn records one warning for a node, however many aliases refer to it.
func (d *decoder) warn(n *yaml.Node, path, text string) {
	if text == "" || d.warned[n] || len(d.warnings) > maxWarnings {
		return
	}
	if d.warned == nil {
		d.warned = map[*yaml.Node]bool{}
	}
	d.warned[n] = true
	if len(d.warnings) == maxWarnings {
		d.warnings = append(d.warnings, "further warnings omitted")
	} else {
		d.warnings = append(d.warnings, locate(n, path, text))
	}
}

// surprise says how n was read into out, if its author may have meant something else.
func surprise(n *yaml.Node, out reflect.Value) string {
	isInteger := out.Type() == reflect.TypeFor[int]() || out.Type() == reflect.TypeFor[int64]() // unlike a Duration
	switch {
	case n.Style&yaml.TaggedStyle != 0 && !strings.HasPrefix(n.Tag, "!!"):
		return "its tag (!NAME) is ignored, and the value is read as written; remove the tag, or quote a value that begins with !"
	case isInteger && n.ShortTag() == "!!int":
		digits := strings.ReplaceAll(n.Value, "_", "")
		if decimal, err := strconv.ParseInt(digits, 10, 64); err == nil && decimal != out.Int() {
			return fmt.Sprintf("%s is read as %d, because a leading zero makes it octal; write %[2]d or %d", shorten(n.Value), out.Int(), decimal)
		}
	}
	return ""
}

var limitPath = lazyregexp.New(`\.limits\.\w+\.per_(second|day)$`)

// missingValue says how a null is read.
func missingValue(n *yaml.Node, path string, out reflect.Value) string {
	const start = "has no value, and is "
	kind := out.Kind()
	if kind == reflect.Pointer {
		kind = out.Type().Elem().Kind()
	}
	isCollection := kind == reflect.Struct || kind == reflect.Map || kind == reflect.Slice
	switch {
	case strings.HasSuffix(path, "]"):
		return start + "left out of the list; give it a value or remove it"
	case isCollection && !isBlank(n):
		return "" // programs write null for an empty collection
	case kind == reflect.Slice:
		return start + "read as an empty list; write [] if you mean that"
	case isCollection:
		return start + "read as empty; write {} if you mean that"
	case out.Kind() == reflect.Bool:
		return start + "read as false; write true or false after a colon"
	case limitPath().MatchString(path):
		return start + "read as no limit; write a number, or 0 for no limit"
	}
	return start + "read as not set; give it a value or remove it"
}
