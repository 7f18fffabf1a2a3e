package main

import (
	"slices"
	"testing"
	"testing/fstest"
)

func TestNotices(t *testing.T) {
	source := fstest.MapFS{"license.go": {}, "notice_response.go": {}, "testdata/COPYING": {}, "licenses/README": {}}
	if _, err := notices("m@v1", source); err == nil {
		t.Error("got no error for a module without a licence")
	}
	var want []string
	for _, name := range []string{"COPYING", "LICENSE-3RD-PARTY.md", "NOTICE.txt", "internal/copied/License.txt"} {
		source[name] = &fstest.MapFile{}
		want = append(want, "licenses/m@v1/"+name)
	}
	found, err := notices("m@v1", source)
	var got []string
	for _, m := range found {
		got = append(got, m.name)
	}
	if err != nil || !slices.Equal(got, want) {
		t.Errorf("got %q, %v, want %q", got, err, want)
	}
}
