package atomicfile

import (
	"encoding/binary"
	"errors"

	"golang.org/x/sys/unix"
)

// The encoding of an ACL, from linux/posix_acl_xattr.h: a 32-bit version, then entries of
// a 16-bit tag, 16-bit permissions and a 32-bit ID, little-endian and sorted by tag.
const (
	aclHeaderSize = 4
	aclEntrySize  = 8

	tagOwningGroup = 0x04
	tagMask        = 0x10
	tagOther       = 0x20
)

// copyACL copies the old file's ACL. If there is none, it removes the one that the new
// file inherited from its directory, whose entries the old mode would bring into effect.
func (f *File) copyACL(sameGroup bool) (copied bool, err error) {
	fd := int(f.file.Fd())
	acl, err := attribute(f.target, aclAttribute)
	if noACL(err) {
		if _, err := unix.Fgetxattr(fd, aclAttribute, nil); noACL(err) {
			return false, nil
		}
		return false, unix.Fremovexattr(fd, aclAttribute)
	}
	if err != nil {
		return false, err
	}
	if !sameGroup {
		revokeOwningGroup(acl)
	}
	return true, unix.Fsetxattr(fd, aclAttribute, acl, 0)
}

func noACL(err error) bool {
	return errors.Is(err, unix.ENODATA) || errors.Is(err, errors.ErrUnsupported)
}

// revokeOwningGroup adapts an ACL to a file of another group. That group gets nothing,
// and others get no more than the old group had, since its members now count as others.
func revokeOwningGroup(acl []byte) {
	var oldGroup byte
	for at := aclHeaderSize; at+aclEntrySize <= len(acl); at += aclEntrySize {
		perm := &acl[at+2]
		switch binary.LittleEndian.Uint16(acl[at:]) {
		case tagOwningGroup:
			oldGroup, *perm = *perm, 0
		case tagMask:
			oldGroup &= *perm
		case tagOther:
			*perm &= oldGroup
		}
	}
}
