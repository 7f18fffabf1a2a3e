package admin

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

func shownCommand(args string) string {
	return "{ path=/usr/bin/tae-node ; argv[]=/usr/bin/tae-node " + args + " ; ignore_errors=no ; start_time=[n/a] ; pid=0 }\n"
}

func TestDirArgument(t *testing.T) {
	for args, want := range map[string]string{
		"run --dir /var/lib/tae":       "/var/lib/tae",
		"run --dir=/srv/tae --quiet":   "/srv/tae",
		"run --quiet --dir /srv/a b/c": "/srv/a b/c",
		"run --dir ${DIR}":             "",
		"run":                          "",
	} {
		if got := dirArgument(shownCommand(args)); got != want {
			t.Errorf("%s: got %q, want %q", args, got, want)
		}
	}
}

func TestServiceIsStartedBySystemd(t *testing.T) {
	top := t.TempDir()
	t.Chdir(top)
	for _, dir := range []string{"service", "drill"} {
		if err := errors.Join(os.Mkdir(dir, 0o700), os.WriteFile(dir+"/node.yaml", nil, 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	original := unitCommand
	t.Cleanup(func() { unitCommand = original })
	unitCommand = func() string { return shownCommand("run --dir " + filepath.Join(top, "service")) }

	for dir, want := range map[string]string{"service/": "`systemctl start tae-node`", "drill": "`tae-node run --dir drill`"} {
		if _, err := Status(t.Context(), dir); !errors.Is(err, ErrNotRunning) || !strings.HasSuffix(err.Error(), want) {
			t.Errorf("%s: got %v, want the advice %s", dir, err, want)
		}
	}
}

func TestNoPermissionIsNoStoppedNode(t *testing.T) {
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "node.yaml"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	err := notRunning(dir, os.NewSyscallError("connect", syscall.EACCES))
	if !errors.Is(err, ErrNoPermission) || !errors.Is(err, ErrNotRunning) {
		t.Errorf("got %v, want both ErrNoPermission and ErrNotRunning", err)
	}
	if want := dir + ": permission denied; run this command as root, or as the node's user"; err.Error() != want {
		t.Errorf("got %q, want %q", err, want)
	}
}
