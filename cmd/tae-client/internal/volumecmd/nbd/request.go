package nbd

import (
	"errors"
	"fmt"
	"syscall"
)

type request struct {
	flags, command uint16
	cookie         uint64
	offset, length int64 // of what remains to be done
	status         errno
}

var commandNames = [...]string{
	cmdRead: "read", cmdWrite: "write", cmdFlush: "flush", cmdTrim: "trim",
	cmdWriteZeroes: "write-zeroes", cmdBlockStatus: "block-status",
}

func parseRequest(b []byte) (request, error) {
	if be.Uint32(b) != requestMagic {
		return request{}, errors.New("invalid request magic")
	}
	return request{
		flags: be.Uint16(b[4:]), command: be.Uint16(b[6:]), cookie: be.Uint64(b[8:]),
		offset: int64(be.Uint64(b[16:])), length: int64(be.Uint32(b[24:])),
	}, nil
}

func (r *request) known() bool {
	return int(r.command) < len(commandNames) && commandNames[r.command] != ""
}

func (r *request) stores() bool  { return r.command == cmdWrite || r.command == cmdWriteZeroes }
func (r *request) changes() bool { return r.stores() || r.command == cmdTrim }

// pieceLength cuts at page boundaries, so that no sector is written twice.
func (r *request) pieceLength() int64 { return min(r.length, pieceSize-r.offset&4095) }

func (r *request) advance(n int) { r.offset, r.length = r.offset+int64(n), r.length-int64(n) }

// validate fails a request that must not reach the device.
func (c *connection) validate(r *request) {
	allowed := uint16(cmdFlagFUA)
	switch r.command {
	case cmdWriteZeroes:
		allowed |= cmdFlagNoHole
	case cmdBlockStatus:
		allowed |= cmdFlagOneExtent
	}
	switch size := c.Device.Size(); {
	case !r.known():
		c.fail(r, errInvalid, fmt.Errorf("unsupported command %d", r.command))
	case r.flags&^allowed != 0:
		c.fail(r, errInvalid, fmt.Errorf("unsupported flags %#x", r.flags))
	case r.command == cmdBlockStatus && !c.allocation:
		c.fail(r, errInvalid, errors.New("the client has not selected the context "+allocationContext))
	case r.command == cmdBlockStatus && r.length == 0:
		c.fail(r, errInvalid, errors.New("an empty range has no status"))
	case r.command == cmdFlush: // has no range
	case r.changes() && c.ReadOnly:
		c.fail(r, errPermission, errors.New("the export is read-only"))
	case (r.command == cmdRead || r.command == cmdWrite) && r.length > maxPayload:
		c.fail(r, errInvalid, errors.New("a request is limited to 32 MiB"))
	case r.offset < 0 || r.length > size-r.offset:
		status := errInvalid
		if r.stores() {
			status = errNoSpace
		}
		c.fail(r, status, fmt.Errorf("the export has %d bytes", size))
	}
}

// record fails a request if the device returned an error.
func (s *Server) record(r *request, err error) {
	switch {
	case err == nil:
	case errors.Is(err, syscall.ENOSPC), errors.Is(err, syscall.EDQUOT), errors.Is(err, syscall.EFBIG):
		s.fail(r, errNoSpace, err)
	default:
		s.fail(r, errIO, err)
	}
}

func (s *Server) fail(r *request, status errno, reason error) {
	if r.status = status; r.known() {
		reason = fmt.Errorf("%s of %d bytes at offset %d: %w", commandNames[r.command], r.length, uint64(r.offset), reason)
	}
	s.Warn(reason)
}
