package devcluster

import (
	"strings"
	"testing"
)

func TestCheckSystem(t *testing.T) {
	for _, goos := range []string{"linux", "darwin"} {
		if err := CheckSystem(goos); err != nil {
			t.Errorf("%s: %v", goos, err)
		}
	}
	if err := CheckSystem("windows"); err == nil || !strings.Contains(err.Error(), "WSL") {
		t.Errorf("windows: got %v, want an error that names WSL", err)
	}
}
