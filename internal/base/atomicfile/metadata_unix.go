//go:build unix

package atomicfile

import (
	"io/fs"
	"syscall"
)

// copyMetadata gives the new file the access rules and attributes of the old one. The
// group comes before the permissions, so that they never apply to another group. Setuid
// and setgid are dropped, as they are by a write in place.
func (f *File) copyMetadata(old fs.FileInfo) error {
	sameGroup, err := f.copyOwner(old)
	if err != nil {
		return f.pathError("stat", err)
	}
	if err := f.copyAttributes(old); err != nil {
		return err
	}
	if copied, err := f.copyACL(sameGroup); copied || err != nil {
		return f.pathError("preserve the ACL of", err) // an ACL includes the mode
	}
	perm := old.Mode().Perm()
	if !sameGroup {
		// The new group gets nothing, and members of the old one now count as others.
		perm = perm&0o700 | perm&(perm>>3)&0o007
	}
	return f.pathError("preserve the mode of", f.file.Chmod(perm))
}

func (f *File) copyOwner(old fs.FileInfo) (sameGroup bool, err error) {
	info, err := f.file.Stat()
	if err != nil {
		return false, err
	}
	want, have := old.Sys().(*syscall.Stat_t), info.Sys().(*syscall.Stat_t)
	var groupErr error
	if want.Gid != have.Gid {
		groupErr = f.file.Chown(-1, int(want.Gid))
		f.warn("preserve the group, which loses its access to", groupErr)
	}
	if want.Uid != have.Uid {
		f.warn("preserve the owner of", f.file.Chown(int(want.Uid), -1))
	}
	return groupErr == nil, nil
}
