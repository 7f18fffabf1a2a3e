package rights

import "testing"

func TestPatternVectors(t *testing.T) {
	if got := string(PatternRequest("tenant-*")); got != "\x01\x1dtenant-*" {
		t.Errorf("the request is %q", got)
	}
	for response, want := range map[string]bool{"\x01\x00\x00": false, "\x01\x00\x01": true} {
		if got, err := ParsePatternResponse([]byte(response)); err != nil || got != want || string(PatternResponse(want)) != response {
			t.Errorf("%q: got %v, %v", response, got, err)
		}
	}
	for _, response := range []string{"", "\x01\x00", "\x01\x00\x02", "\x01\x00\x01\x01"} {
		if got, err := ParsePatternResponse([]byte(response)); err == nil || got {
			t.Errorf("%q: got %v, %v", response, got, err)
		}
	}
}
