package nbd

import (
	"errors"
	"fmt"
	"io"
)

var errExportName = errors.New("the only export has the empty name")

// negotiate runs the fixed newstyle handshake.
func (c *connection) negotiate() error {
	const known = flagFixedNewstyle | flagNoZeroes
	c.send(be.AppendUint16([]byte(greeting+optionMagic), known))
	var b [16]byte
	if _, err := io.ReadFull(c.in, b[:4]); err != nil {
		return err
	}
	flags := be.Uint32(b[:])
	if flags&^known != 0 {
		return fmt.Errorf("unknown client flags %#x; is this an NBD client?", flags)
	}
	for done := false; !done && c.writeErr == nil; {
		_, err := io.ReadFull(c.in, b[:])
		if err != nil {
			return err
		}
		if string(b[:8]) != optionMagic {
			return errors.New("invalid option magic")
		}
		option, length := be.Uint32(b[8:]), be.Uint32(b[12:])
		if option == optExportName {
			return c.exportByName(length, flags)
		}
		if done, err = c.option(option, length); err != nil {
			return err
		}
	}
	return c.writeErr
}

// exportByName serves the old way to end the handshake, which has no error reply.
func (c *connection) exportByName(nameLength, clientFlags uint32) error {
	if nameLength != 0 {
		return errExportName
	}
	b := c.appendExport(nil)
	if clientFlags&flagNoZeroes == 0 {
		b = append(b, make([]byte, 124)...)
	}
	c.send(b)
	return c.writeErr
}

// option reports whether transmission begins.
func (c *connection) option(option, length uint32) (done bool, err error) {
	if option == optSetContexts {
		c.allocation = false // even a selection that fails replaces the previous one
	}
	if length > maxOption {
		if _, err = io.CopyN(io.Discard, c.in, int64(length)); err == nil {
			c.replyOption(option, repErrTooBig, []byte("an option is limited to 16 KiB"))
		}
		return false, err
	}
	data := make([]byte, length)
	if _, err := io.ReadFull(c.in, data); err != nil {
		return false, err
	}
	switch {
	case option == optAbort:
		c.replyOption(option, repAck, nil)
		return false, io.EOF
	case option == optInfo || option == optGo:
		return c.describe(option, data) && option == optGo, nil
	case option == optListContexts || option == optSetContexts:
		c.contexts(option, data)
	case option != optList && option != optStructuredReply:
		c.replyOption(option, repErrUnsupported, nil)
	case length != 0:
		c.replyOption(option, repErrInvalid, []byte("this option takes no data"))
	case option == optList:
		c.replyOption(option, repServer, be.AppendUint32(nil, 0))
		c.replyOption(option, repAck, nil)
	default:
		c.structured = true
		c.replyOption(option, repAck, nil)
	}
	return false, nil
}

func (c *connection) describe(option uint32, data []byte) (ok bool) {
	name, ok := parseInfoRequest(data)
	if !ok {
		c.replyOption(option, repErrInvalid, []byte("the lengths in this option do not add up"))
		return false
	}
	if len(name) != 0 {
		c.replyOption(option, repErrUnknown, []byte(errExportName.Error()))
		return false
	}
	sizes := be.AppendUint16(nil, infoBlockSize)
	for _, size := range []int{1, c.Device.SectorSize(), maxPayload} { // minimum, preferred, maximum
		sizes = be.AppendUint32(sizes, uint32(size))
	}
	c.replyOption(option, repInfo, c.appendExport(be.AppendUint16(nil, infoExport)))
	c.replyOption(option, repInfo, sizes)
	c.replyOption(option, repAck, nil)
	return true
}

func parseInfoRequest(data []byte) (name []byte, ok bool) {
	if len(data) < 6 || be.Uint32(data) > uint32(len(data)-6) {
		return nil, false
	}
	end := 4 + int(be.Uint32(data))
	return data[4:end], len(data) == end+2+2*int(be.Uint16(data[end:]))
}

func (c *connection) appendExport(b []byte) []byte {
	flags := uint16(exportHasFlags | exportFlush | exportFUA | exportMultiConn)
	switch {
	case c.ReadOnly:
		flags |= exportReadOnly
	case c.Device.Sparse():
		flags |= exportWriteZeroes | exportTrim
	default: // a trim would release nothing, and write its whole range
		flags |= exportWriteZeroes
	}
	return be.AppendUint16(be.AppendUint64(b, uint64(c.Device.Size())), flags)
}

func (c *connection) replyOption(option, kind uint32, data []byte) {
	b := be.AppendUint32(be.AppendUint32(be.AppendUint64(nil, optionReplyMagic), option), kind)
	c.send(append(be.AppendUint32(b, uint32(len(data))), data...))
}
