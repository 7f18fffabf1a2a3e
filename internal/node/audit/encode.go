package audit

import (
	"encoding/binary"
	"strconv"

	"github.com/tae/tae/internal/base/plainjson"
)

// appendJSON appends what json.Marshal returns for the line, without its reflection and
// allocations: every response waits for this.
func (l *Line) appendJSON(b []byte) []byte {
	b = strconv.AppendUint(append(b, `{"seq":`...), l.Seq, 10)
	b = plainjson.AppendString(append(b, `,"ts":`...), l.Time)
	b = plainjson.AppendString(append(b, `,"node":`...), l.Node)
	b = plainjson.AppendString(append(b, `,"kind":`...), l.Kind)
	b = appendOptional(b, `,"op":`, l.Op, plainjson.AppendString)
	b = appendOptional(b, `,"client":`, l.Client, plainjson.AppendString)
	b = appendOptional(b, `,"keyset":`, l.Keyset, plainjson.AppendString)
	b = appendOptional(b, `,"epoch":`, l.Epoch, appendInt)
	b = appendOptional(b, `,"to_epoch":`, l.ToEpoch, appendInt)
	b = appendList(b, `,"quorum":[`, l.Quorum, appendInt)
	b = appendOptional(b, `,"items":`, l.Items, appendInt)
	b = appendOptional(b, `,"request":`, l.Request, plainjson.AppendString)
	b = appendOptional(b, `,"result":`, l.Result, plainjson.AppendString)
	b = appendOptional(b, `,"detail":`, l.Detail, plainjson.AppendString)
	b = appendIDs(b, `,"objects":[`, l.BinaryObjects, l.Objects)
	b = appendIDs(b, `,"rotated_to":[`, l.BinaryRotatedTo, l.RotatedTo)
	b = appendOptional(b, `,"rejected":`, l.Rejected, appendInt)
	if l.Expired != 0 {
		b = strconv.AppendUint(append(b, `,"expired":`...), l.Expired, 10)
	}
	b = appendOptional(b, `,"expired_hash":`, l.ExpiredHash, plainjson.AppendString)
	b = appendOptional(b, `,"key":`, l.Key, plainjson.AppendString)
	b = appendOptional(b, `,"address":`, l.Address, plainjson.AppendString)
	return append(plainjson.AppendString(append(b, `,"prev":`...), l.Prev), '}')
}

func appendOptional[T comparable](b []byte, key string, value T, appendValue func([]byte, T) []byte) []byte {
	var zero T
	if value == zero {
		return b
	}
	return appendValue(append(b, key...), value)
}

func appendList[T int | string](b []byte, opening string, list []T, appendValue func([]byte, T) []byte) []byte {
	if len(list) == 0 {
		return b
	}
	b = appendValue(append(b, opening...), list[0])
	for _, value := range list[1:] {
		b = appendValue(append(b, ','), value)
	}
	return append(b, ']')
}

func appendIDs(b []byte, opening string, ids []byte, text []string) []byte {
	if len(ids) < IDSize {
		return appendList(b, opening, text, plainjson.AppendString)
	}
	be := binary.BigEndian
	for b = append(b, opening...); len(ids) >= IDSize; ids = ids[IDSize:] {
		b = be.AppendUint64(append(b, '"'), hexDigits(be.Uint32(ids)))
		b = append(be.AppendUint64(b, hexDigits(be.Uint32(ids[4:]))), '"', ',')
	}
	return append(b[:len(b)-1], ']')
}

// hexDigits returns the eight lowercase digits of v, one per byte. encoding/hex, which goes
// byte by byte, takes as long for an object's ID as AES for its mask.
func hexDigits(v uint32) uint64 {
	const ones = 0x0101010101010101
	x := uint64(v)
	x = (x | x<<16) & 0x0000ffff0000ffff
	x = (x | x<<8) & 0x00ff00ff00ff00ff
	x = (x | x<<4) & (0x0f * ones)
	letters := (x + 6*ones) >> 4 & ones
	return x + '0'*ones + letters*('a'-'9'-1)
}

func appendInt(b []byte, n int) []byte { return strconv.AppendInt(b, int64(n), 10) }
