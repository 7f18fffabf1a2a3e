//go:build unix

package config

import (
	"errors"
	"os"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tae/tae/internal/base/longwait"
	"github.com/tae/tae/internal/base/textfile"
)

func TestSecretFilesAsSaved(t *testing.T) {
	key := clientKeyPrefix + strings.Repeat("61", 32)
	for _, text := range savedForms(key + "\n") {
		file := write(t, text)
		if err := errors.Join(os.Chown(file, -1, os.Getegid()), os.Chmod(file, 0o440)); err != nil {
			t.Fatal(err)
		}
		if got, err := LoadClientKey(file); err != nil || string(got.Seed()) != strings.Repeat("a", 32) {
			t.Errorf("key %q: %v", text, err)
		}
		if got, err := ReadOwn(file); err != nil || string(got) != key {
			t.Errorf("token %q: %v", text, err)
		}
		source := Passphrase{File: file}
		if got, err := source.Read(); err != nil || string(got.Expose()) != strings.TrimRight(text, "\r\n") {
			t.Errorf("passphrase %q did not keep its bytes: %v", text, err)
		}
		if hint := source.Hint(); (hint == "") != (text == key+"\n") {
			t.Errorf("passphrase %q: hint %q", text, hint)
		}
	}
}

func TestSecretFileLimits(t *testing.T) {
	const endless = "/dev/zero"
	_, keyErr := LoadClientKey(endless)
	_, passErr := Passphrase{File: endless}.Read()
	_, tokenErr := ReadOwn(write(t, strings.Repeat("a", maxKeyFile+1)))
	for name, err := range map[string]error{"key": keyErr, "passphrase": passErr, "token": tokenErr} {
		if !errors.Is(err, textfile.ErrTooLarge) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestProvidedSecrets(t *testing.T) {
	file := write(t, "token\n")
	if os.Geteuid() == 0 { // nobody else can give a file away
		if err := os.Chown(file, 65534, 65534); err != nil {
			t.Fatal(err)
		}
	}
	for mode, want := range map[os.FileMode]bool{0o600: true, 0o640: true, 0o440: true, 0o660: false, 0o644: false, 0o602: false} {
		if err := os.Chmod(file, mode); err != nil {
			t.Fatal(err)
		}
		got, err := ReadProvided(file)
		if accepted := err == nil && string(got) == "token"; accepted != want {
			t.Errorf("mode %04o: got %q and %v, want accepted = %v", mode, got, err, want)
		}
	}
}

func TestReadOnlyForGroup(t *testing.T) {
	const root, user, group, other = 0, 1000, 2000, 3000
	for _, c := range []struct {
		perm     os.FileMode
		uid, gid uint32
		want     bool
	}{
		{0o440, root, group, true},
		{0o640, root, group, true},
		{0o440, user, group, true},
		{0o640, user, group, false},
		{0o440, user, other, false},
		{0o440, other, group, false},
		{0o460, root, group, false},
		{0o444, root, group, false},
	} {
		if got := readOnlyForGroup(c.perm, &syscall.Stat_t{Uid: c.uid, Gid: c.gid}, user, []int{group}); got != c.want {
			t.Errorf("%+v: got %v", c, got)
		}
	}
}

func TestRootAcceptsWhatTheApplicationAccepts(t *testing.T) {
	const root, app, group = 0, 1000, 2000
	for _, c := range []struct {
		perm     os.FileMode
		uid, gid uint32
		want     bool
	}{
		{0o640, root, group, true},
		{0o440, root, group, true},
		{0o440, app, group, true},
		{0o440, root, root, true},
		{0o640, root, root, false}, // the umask's doing
		{0o640, app, group, false},
		{0o660, root, group, false},
		{0o644, root, group, false},
	} {
		if got := readOnlyForGroup(c.perm, &syscall.Stat_t{Uid: c.uid, Gid: c.gid}, root, []int{root}); got != c.want {
			t.Errorf("%+v: got %v", c, got)
		}
	}
}

func TestSlowSecretFileIsReported(t *testing.T) {
	file := write(t, "token")
	synctest.Test(t, func(t *testing.T) {
		reports := make(chan string, 1)
		longwait.ReportTo(func(text string) { reports <- text })
		defer longwait.ReportTo(func(string) {})
		slow := func(string, os.FileInfo) error { time.Sleep(time.Hour); return nil }
		if _, err := readSecret(file, maxKeyFile, slow); err != nil || len(reports) != 1 {
			t.Errorf("got %v and %d reports, want one report", err, len(reports))
		}
	})
}
