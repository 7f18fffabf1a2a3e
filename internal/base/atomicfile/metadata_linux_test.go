package atomicfile

import (
	"bytes"
	"encoding/binary"
	"errors"
	"os"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"
)

// testACL encodes user::rw-, user:1234:r--, group::GROUP, mask::r--, other::OTHER.
func testACL(group, other uint64) []byte {
	const noID = 1<<32 - 1
	acl := []byte{2, 0, 0, 0}
	for _, e := range [][3]uint64{{1, 6, noID}, {2, 4, 1234}, {tagOwningGroup, group, noID}, {tagMask, 4, noID}, {tagOther, other, noID}} {
		acl = binary.LittleEndian.AppendUint64(acl, e[0]|e[1]<<16|e[2]<<32)
	}
	return acl
}

// oldFile creates the file "f" in a new working directory.
func oldFile(t *testing.T, perm os.FileMode) {
	t.Chdir(t.TempDir())
	must(t, os.WriteFile("f", nil, 0o600), os.Chmod("f", perm))
}

func setAttribute(t *testing.T, path, name string, value []byte) {
	t.Helper()
	err := unix.Setxattr(path, name, value, 0)
	if errors.Is(err, errors.ErrUnsupported) {
		t.Skipf("the file system does not support %s", name)
	}
	must(t, err)
}

func expectAccess(t *testing.T, path string, perm os.FileMode, acl []byte) {
	t.Helper()
	info, err := os.Stat(path)
	must(t, err)
	if got, _ := attribute(path, aclAttribute); info.Mode() != perm || !bytes.Equal(got, acl) {
		t.Errorf("mode %v and ACL %x, want %v and %x", info.Mode(), got, perm, acl)
	}
}

func TestPreservesACLAndAttributes(t *testing.T) {
	oldFile(t, 0o600)
	setAttribute(t, "f", aclAttribute, testACL(0, 0))
	setAttribute(t, "f", "user.label", []byte("payroll"))
	for _, secret := range []bool{false, true} {
		must(t, WriteBytes("f", nil, Options{Secret: secret}))
		expectAccess(t, "f", 0o640, testACL(0, 0))
		if got, err := attribute("f", "user.label"); string(got) != "payroll" {
			t.Errorf("attribute %q, %v", got, err)
		}
	}
}

func TestDefaultACLGrantsNothing(t *testing.T) {
	oldFile(t, 0o640)
	setAttribute(t, ".", "system.posix_acl_default", testACL(4, 4))
	must(t, WriteBytes("f", nil, Options{}), WriteBytes("new", nil, Options{Secret: true}))
	expectAccess(t, "f", 0o640, nil)
	info, err := os.Stat("new")
	must(t, err)
	if info.Mode() != 0o600 { // the group bits are the ACL's mask
		t.Errorf("a new file has mode %v", info.Mode())
	}
}

func TestOwnership(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("only root can give files away")
	}
	oldFile(t, 0o646)
	must(t, os.Chmod(".", 0o777), os.Chown("f", 1000, 5678), WriteBytes("f", nil, Options{}))
	var stat unix.Stat_t
	if must(t, unix.Stat("f", &stat)); stat.Uid != 1000 || stat.Gid != 5678 {
		t.Errorf("owner %d:%d", stat.Uid, stat.Gid)
	}

	// A user outside the group cannot keep it, and nobody may gain by that.
	replaceAsUser := func() {
		warnings := 0
		must(t, os.Chown("f", 1000, 5678), syscall.Seteuid(1000))
		must(t, WriteBytes("f", nil, Options{Warn: func(error) { warnings++ }}), syscall.Seteuid(0))
		if warnings != 1 {
			t.Errorf("%d warnings, want 1", warnings)
		}
	}
	replaceAsUser()
	expectAccess(t, "f", 0o604, nil)
	setAttribute(t, "f", aclAttribute, testACL(6, 6))
	replaceAsUser()
	expectAccess(t, "f", 0o644, testACL(0, 4))
}

func TestPublicModeIsSetBeforeTheRename(t *testing.T) {
	defer syscall.Umask(syscall.Umask(0o077))
	oldFile(t, 0o600)
	for _, path := range []string{"f", "new"} {
		var f *File
		f, err := Create(path, Options{Public: true, Precommit: func() error { expectAccess(t, f.temp, 0o644, nil); return nil }})
		must(t, err)
		must(t, f.Commit())
		expectAccess(t, path, 0o644, nil)
	}
}
