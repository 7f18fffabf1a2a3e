package agent

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tae/tae/internal/cluster/config"
)

func TestListenLoopback(t *testing.T) {
	for _, addr := range []string{"127.0.0.1:0", "localhost:0"} {
		l, err := ListenLoopback(addr)
		if err != nil {
			t.Errorf("%s: %v", addr, err)
			continue
		}
		l.Close()
	}
	for _, addr := range []string{"0.0.0.0:0", ":0", "[::]:0", "192.0.2.1:0", "example.org:0", "127.0.0.1", ""} {
		if l, err := ListenLoopback(addr); !errors.Is(err, config.ErrConfig) {
			l.Close()
			t.Errorf("%q: %v", addr, err)
		}
	}
}

// A token is made once, private, read again, and refused where others may read it or it can
// be guessed. No error shows it.
func TestToken(t *testing.T) {
	file := filepath.Join(t.TempDir(), "token")
	made, err := LoadToken(file)
	if err != nil {
		t.Fatal(err)
	}
	if info, err := os.Stat(file); err != nil || info.Mode().Perm() != 0o600 || made.Len() != 64 || info.Size() != 64 {
		t.Fatalf("%v %v, %d characters", info.Mode(), err, made.Len())
	}
	again, err := LoadToken(file)
	if err != nil || !again.Equal(made) {
		t.Errorf("read again: %v", err)
	}
	if err := os.Chmod(file, 0o640); err != nil {
		t.Fatal(err)
	}
	if _, err := LoadToken(file); !errors.Is(err, config.ErrConfig) || strings.Contains(err.Error(), string(made.Expose())) {
		t.Errorf("a token that others may read: %v", err)
	}
	if os.Getuid() == 0 { // who is not root cannot give a file away, nor read another's of mode 0600
		if err := errors.Join(os.Chmod(file, 0o600), os.Chown(file, 65534, 65534)); err != nil {
			t.Fatal(err)
		}
		if _, err := LoadToken(file); !errors.Is(err, config.ErrConfig) || !strings.Contains(err.Error(), "another user owns it") {
			t.Errorf("a token of another user: %v", err)
		}
	}
	for _, bad := range []string{"", "short", strings.Repeat("a ", 20), strings.Repeat("ü", 20), strings.Repeat("a", 2000)} {
		file := filepath.Join(t.TempDir(), "token")
		if err := os.WriteFile(file, []byte(bad), 0o600); err != nil {
			t.Fatal(err)
		}
		_, err := LoadToken(file)
		if !errors.Is(err, config.ErrConfig) || bad != "" && bytes.Contains([]byte(err.Error()), []byte(bad)) {
			t.Errorf("%.10q: %v", bad, err)
		}
		if b, _ := os.ReadFile(file); string(b) != bad {
			t.Error("the file was changed")
		}
	}
}
