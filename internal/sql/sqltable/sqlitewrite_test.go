package sqltable

import (
	"testing"
	"unicode/utf8"
)

// No name can hide or fake the event of a trigger.
func FuzzTriggerEvent(f *testing.F) {
	f.Add(`x" UPDATE OF y ON --`, "[Ä/*")
	f.Fuzz(func(t *testing.T, name, column string) {
		firesOnUpdate(name, []string{column})
		for event, want := range map[string]bool{"UPDATE": true, "UPDATE OF a, " + Quote(column): true, "DELETE": false} {
			create := "CREATE TRIGGER " + Quote(name) + " " + event + " ON t BEGIN UPDATE u SET a = 1; END"
			if utf8.ValidString(create) && firesOnUpdate(create, []string{column}) != want {
				t.Errorf("%s: fires is not %v", create, want)
			}
		}
	})
}
