package format

import (
	"bytes"
	"compress/zlib"
	"encoding/binary"
	"io"
	"path"
	"slices"
	"strings"

	"github.com/tae/tae/protocol"
)

// ProbeSize is how many bytes Compression needs, unless the data is shorter.
const ProbeSize = 256

// containers are the formats that compress, or usually do. A database may hold billions of
// random values, so a short magic needs confirmation.
var containers = []struct {
	name    string
	offset  int
	magic   string
	confirm func(head []byte) bool
}{
	{"gzip", 0, "\x1f\x8b\x08", isGzip},
	{"zlib", 0, "\x78", isZlib},
	{"zlib", 4, "\x78", isZlib}, // after a length: MySQL's COMPRESS, Qt
	{"zip", 0, "PK\x03\x04", nil},
	{"zip", 0, "PK\x07\x08PK", nil},
	{"zstd", 0, "\x28\xb5\x2f\xfd", nil},
	{"zstd", 0, "\x50\x2a\x4d\x18\x04\x00", nil}, // pzstd
	{"xz", 0, "\xfd7zXZ", nil},
	{"lzma", 0, "\x5d\x00\x00", isLZMA},
	{"bzip2", 4, "1AY&SY", nil},
	{"lz4", 0, "\x04\x22\x4d\x18", nil},
	{"lz4", 0, "\x02\x21\x4c\x18", isLong},
	{"lz4", 0, "LZ4Block", nil},
	{"lzip", 0, "LZIP\x01", nil},
	{"lzop", 0, "\x89LZO\x00", nil},
	{"compress", 0, "\x1f\x9d\x90", isLong},
	{"Snappy", 0, "\xff\x06\x00\x00sNaPpY", nil},
	{"Snappy", 0, "\x82SNAPPY", nil},
	{"S2", 0, "\xff\x06\x00\x00S2sTwO", nil},
	{"7z", 0, "7z\xbc\xaf", nil},
	{"RAR", 0, "Rar!\x1a\x07", nil},
	{"a cabinet", 0, "MSCF\x00\x00", nil},
	{"a Debian package", 0, "!<arch>\ndebian", nil},
	{"an RPM package", 0, "\xed\xab\xee\xdb", isLong},
	{"a Git pack", 0, "PACK\x00\x00\x00", nil},
	{"a Git bundle", 4, " git bundle\n", nil},
	{"a pg_dump archive", 0, "PGDMP\x01", nil},
	{"xbstream", 0, "XBSTCK01", nil},
	{"qpress", 0, "qpress10", nil},
	{"a SQL Server backup", 0, "MSSQLBAK", nil},
	{"a Redis snapshot", 0, "REDIS00", nil},
	{"DuckDB", 8, "DUCK", isBinary},
	{"Parquet", 0, "PAR1", isBinary},
	{"ORC", 0, "ORC", isBinary},
	{"Avro", 0, "Obj\x01", isLong},
	{"Arrow", 0, "ARROW1\x00", nil},
	{"HDF5", 0, "\x89HDF\r\n", nil},
	{"SquashFS", 0, "hsqs", isBinary},
	{"qcow2", 0, "QFI\xfb", nil},
	{"VMDK", 0, "KDMV", isBinary},
}

// Compression names the compressing format that head begins, or returns "".
func Compression(head []byte) string {
	for i := range containers {
		if c := &containers[i]; hasAt(head, c.offset, c.magic) && (c.confirm == nil || c.confirm(head[c.offset:])) {
			return c.name
		}
	}
	return ""
}

// CompressedName reports whether a file's extension stands for a compressing format that
// does not begin with a magic: Brotli, raw streams, and the files of LevelDB, RocksDB and
// WiredTiger.
func CompressedName(name string) bool {
	return slices.Contains([]string{".br", ".deflate", ".snappy", ".ldb", ".sst", ".wt"}, strings.ToLower(path.Ext(name)))
}

// isLong rules out hashes and tokens, which are too short to hold an object.
func isLong(head []byte) bool { return len(head) >= protocol.MinHeader }

// isBinary also rules out text that happens to begin with the magic.
func isBinary(head []byte) bool {
	return isLong(head) && slices.ContainsFunc(head, func(c byte) bool { return c < '\t' })
}

// isLZMA checks that the size is unknown or below 1 TiB, and the dictionary a power of two.
func isLZMA(head []byte) bool {
	if !hasAt(head, 10, "\xff\xff\xff\x00") && !hasAt(head, 10, "\x00\x00\x00\x00") {
		return false
	}
	dictionary := binary.LittleEndian.Uint32(head[1:])
	return dictionary != 0 && dictionary&(dictionary-1) == 0
}

// isGzip checks the reserved flags, the level and the operating system (RFC 1952).
func isGzip(head []byte) bool {
	return len(head) >= 10 && head[3] < 0x20 && head[8]&^6 == 0 && (head[9] < 20 || head[9] == 0xff)
}

// isZlib inflates the start, since one in 16,000 random values has a valid header (RFC 1950).
func isZlib(head []byte) bool {
	if len(head) < 2 || binary.BigEndian.Uint16(head)%31 != 0 || head[1]&0x20 != 0 {
		return false
	}
	src := bytes.NewReader(head[:min(len(head), ProbeSize)])
	r, err := zlib.NewReader(src)
	if err == nil {
		_, err = io.Copy(io.Discard, r)
	}
	return err == nil || err == io.ErrUnexpectedEOF && len(head) > ProbeSize/2
}
