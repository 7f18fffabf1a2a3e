package protocol

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"slices"
	"testing"

	"github.com/tae/tae/dprf"
)

// Items are computed in chunks, and accepted ones in runs. The response must still be that of
// one request per item, and an item with an invalid proof must get nothing.
func TestBatchIsAnsweredItemByItem(t *testing.T) {
	const count = 2*together + 3
	first := newTestCluster(t, 4, 2).twin(t, func(c *Certificate) {
		c.Modes, c.Layers = ModesOf(ModeSealed, ModeLayered, ModeRecrypt), 2
	})
	e, q := first.later(t, 2), dprf.SetOf(1, 3)
	for mode, object := range map[Mode]func() []byte{
		ModeSealed:  func() []byte { return first.encrypt(t, q, false, Message{})[0] },
		ModeLayered: func() []byte { return first.layeredStream(t, KindFile, q, false, nil, nil) },
		ModeRecrypt: func() []byte { return first.ringFile(t, ModeRecrypt, q, false, nil, nil) },
	} {
		forged := []int{0, 10, 11, together - 1, count - 1}
		headers := make([]*Header, count)
		for i := range headers {
			var err error
			if mode.Ring() {
				headers[i], _, err = first.openRing(object(), q)
			} else {
				headers[i], _, err = ParseHeader(object())
			}
			if err != nil {
				t.Fatal(err)
			}
			if slices.Contains(forged, i) {
				clear(headers[i].Proof)
			}
		}
		decryption, err := NewDecryption(first.cert, headers)
		if err != nil {
			t.Fatal(err)
		}
		rotation, err := NewRotation(first.cert, e.cert, e.author, headers)
		if err != nil {
			t.Fatal(err)
		}
		for _, detail := range []bool{false, true} {
			round, err := decryption.Round(q, detail)
			if err != nil {
				t.Fatal(err)
			}
			for _, req := range [][]byte{round.Request(), round.ShortRequest(3), rotation.request(rotation.target(q, detail))} {
				t.Run(fmt.Sprintf("%v/%v/detail=%v", mode, RequestOp(req), detail), func(t *testing.T) {
					compareWithSingles(t, e.servers[3], e.caller(), req, forged)
				})
			}
		}
	}
}

func compareWithSingles(t *testing.T, server *Server, caller Caller, req []byte, forged []int) {
	target, rest, err := readTarget(req)
	if err != nil {
		t.Fatal(err)
	}
	var codes, values, ids, rotated []byte
	for item := range slices.Chunk(rest[2:], len(rest[2:])/int(binary.BigEndian.Uint16(rest))) {
		single := append(append(target.append(nil), 0, 1), item...)
		response := server.Handle(caller, single)
		body, err := OpenAnswer(response)
		if err != nil {
			t.Fatal(err)
		}
		bad, empty := slices.Contains(forged, len(codes)), len(bytes.Trim(body[1:], "\x00")) == 0
		if (Code(body[0]) == CodeBadProof) != bad || empty != bad {
			t.Errorf("item %d: response %x", len(codes), body)
		}
		id, next := AuditIDs(single, response)
		codes, values, ids, rotated = append(codes, body[0]), append(values, body[1:]...), append(ids, id...), append(rotated, next...)
	}
	response, gotIDs, gotRotated := server.HandleAudited(caller, req)
	if !bytes.Equal(response[2:], append(codes, values...)) {
		t.Error("the responses differ")
	}
	if !bytes.Equal(gotIDs, ids) || !bytes.Equal(gotRotated, rotated) {
		t.Error("the audit IDs differ")
	}
}
