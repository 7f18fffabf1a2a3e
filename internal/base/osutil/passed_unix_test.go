//go:build unix

package osutil

import "testing"

func TestCountPassed(t *testing.T) {
	for _, c := range []struct {
		pid, fds string
		want     int
		fails    bool
	}{
		{pid: "", fds: ""},
		{pid: "", fds: "1"},
		{pid: "41", fds: "1"},
		{pid: "41", fds: "many"},
		{pid: "42", fds: ""},
		{pid: "42", fds: "0"},
		{pid: "42", fds: "2", want: 2},
		{pid: "42", fds: "64", want: 64},
		{pid: "42", fds: "65", fails: true},
		{pid: "42", fds: "-1", fails: true},
		{pid: "42", fds: "many", fails: true},
	} {
		got, err := countPassed(c.pid, c.fds, 42)
		if got != c.want || (err != nil) != c.fails {
			t.Errorf("%+v: got %d and %v", c, got, err)
		}
	}
}
