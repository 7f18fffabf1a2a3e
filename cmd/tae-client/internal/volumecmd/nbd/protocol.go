package nbd

import "encoding/binary"

var be = binary.BigEndian

// The handshake.
const (
	greeting         = "NBDMAGIC"
	optionMagic      = "IHAVEOPT"
	optionReplyMagic = 0x3e889045565a9

	flagFixedNewstyle = 1 << 0
	flagNoZeroes      = 1 << 1

	optExportName      = 1
	optAbort           = 2
	optList            = 3
	optInfo            = 6
	optGo              = 7
	optStructuredReply = 8
	optListContexts    = 9
	optSetContexts     = 10

	repAck            = 1
	repServer         = 2
	repInfo           = 3
	repContext        = 4
	repErrUnsupported = 1<<31 + 1
	repErrInvalid     = 1<<31 + 3
	repErrUnknown     = 1<<31 + 6
	repErrTooBig      = 1<<31 + 9

	infoExport    = 0
	infoBlockSize = 3

	exportHasFlags    = 1 << 0
	exportReadOnly    = 1 << 1
	exportFlush       = 1 << 2
	exportFUA         = 1 << 3
	exportTrim        = 1 << 5
	exportWriteZeroes = 1 << 6
	exportMultiConn   = 1 << 8
)

// The transmission phase.
const (
	requestMagic         = 0x25609513
	simpleReplyMagic     = 0x67446698
	structuredReplyMagic = 0x668e33ef

	requestSize = 28

	cmdRead        = 0
	cmdWrite       = 1
	cmdDisconnect  = 2
	cmdFlush       = 3
	cmdTrim        = 4
	cmdWriteZeroes = 6
	cmdBlockStatus = 7

	cmdFlagFUA       = 1 << 0
	cmdFlagNoHole    = 1 << 1
	cmdFlagOneExtent = 1 << 3

	chunkFlagDone    = 1 << 0
	chunkNone        = 0
	chunkData        = 1
	chunkBlockStatus = 5
	chunkError       = 1<<15 + 1

	stateHole = 1 << 0
	stateZero = 1 << 1
)

// An errno is an error value on the wire, where it is the same for all systems.
type errno uint32

const (
	success       errno = 0
	errPermission errno = 1
	errIO         errno = 5
	errInvalid    errno = 22
	errNoSpace    errno = 28
)
