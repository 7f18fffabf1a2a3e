package nbd

import (
	"bytes"
	"slices"
	"strings"
	"testing"

	"github.com/tae/tae/internal/testing/nbdtest"
)

func contextData(export string, queries ...string) string {
	b := append(be.AppendUint32(nil, uint32(len(export))), export...)
	b = be.AppendUint32(b, uint32(len(queries)))
	for _, query := range queries {
		b = append(be.AppendUint32(b, uint32(len(query))), query...)
	}
	return string(b)
}

func listContexts(queries ...string) string { return nbdtest.Option(9, contextData("", queries...)) }
func setContexts(queries ...string) string  { return nbdtest.Option(10, contextData("", queries...)) }

var (
	structuredReplies = nbdtest.Option(8, "")
	selectAllocation  = setContexts("base:allocation")
	// statusHello is the whole handshake of a client that asks for block status.
	statusHello = "\x00\x00\x00\x03" + structuredReplies + selectAllocation + nbdtest.Option(1, "")
)

// optionReplies runs a handshake that does not end, and returns the types of the replies.
func optionReplies(m *memory, options string) (replies []uint32, c *connection) {
	var out bytes.Buffer
	c = (&Server{Device: m}).newConnection(strings.NewReader(clientFlags+options), &out, nil)
	_ = c.negotiate()
	for b := out.Bytes()[18:]; len(b) > 0; b = b[20+be.Uint32(b[16:]):] {
		replies = append(replies, be.Uint32(b[12:]))
	}
	return replies, c
}

var contextOptions = []struct {
	name, options string
	replies       []uint32
	selected      bool
}{
	{"list all", listContexts(), []uint32{repContext, repAck}, false},
	{"list the namespace", listContexts("base:"), []uint32{repContext, repAck}, false},
	{"list another", listContexts("qemu:", "base:other"), []uint32{repAck}, false},
	{"select", selectAllocation, []uint32{repContext, repAck}, true},
	{"select twice among others", setContexts("x-a:b", "base:allocation", "base:allocation"), []uint32{repContext, repAck}, true},
	{"select by a wildcard", setContexts("base:"), []uint32{repAck}, false},
	{"list afterwards", selectAllocation + listContexts("qemu:"), []uint32{repContext, repAck, repAck}, true},
	{"select none afterwards", selectAllocation + setContexts(), []uint32{repContext, repAck, repAck}, false},
	{"fail afterwards", selectAllocation + nbdtest.Option(10, ""), []uint32{repContext, repAck, repErrInvalid}, false},
	{"too big afterwards", selectAllocation + setContexts(strings.Repeat("x", maxOption)), []uint32{repContext, repAck, repErrTooBig}, false},
	{"another export", nbdtest.Option(10, contextData("x", "base:allocation")), []uint32{repErrUnknown}, false},
	{"extra byte", nbdtest.Option(10, contextData("", "base:allocation")+"x"), []uint32{repErrInvalid}, false},
	{"long name", nbdtest.Option(9, "\xff\xff\xff\xff\x00\x00\x00\x00"), []uint32{repErrInvalid}, false},
	{"missing queries", nbdtest.Option(9, "\x00\x00\x00\x00\xff\xff\xff\xff"), []uint32{repErrInvalid}, false},
}

func TestContextOptions(t *testing.T) {
	for _, test := range contextOptions {
		replies, c := optionReplies(&memory{sparse: true}, structuredReplies+test.options)
		if !slices.Equal(replies[1:], test.replies) || c.allocation != test.selected {
			t.Errorf("%s: got the replies %x, and a selection: %v", test.name, replies[1:], c.allocation)
		}
	}

	replies, c := optionReplies(&memory{sparse: true}, selectAllocation)
	if !slices.Equal(replies, []uint32{repErrInvalid}) || c.allocation {
		t.Errorf("without structured replies: got %x, and a selection: %v", replies, c.allocation)
	}
	replies, c = optionReplies(&memory{}, structuredReplies+listContexts()+selectAllocation)
	if !slices.Equal(replies, []uint32{repAck, repErrUnsupported, repErrUnsupported}) || c.allocation {
		t.Errorf("a device that is not sparse: got %x, and a selection: %v", replies, c.allocation)
	}
}

// statusReply returns the type of the only chunk in the reply to a request, and its payload.
func statusReply(t *testing.T, m *memory, hello string, r nbdtest.Request) (kind uint16, payload []byte) {
	t.Helper()
	r.Command = nbdtest.BlockStatus
	var out bytes.Buffer
	s := &Server{Device: m, ReadOnly: true, Warn: func(error) {}}
	c := s.newConnection(strings.NewReader(hello+string(r.Header(7))), &out, nil)
	if err := c.negotiate(); err != nil {
		t.Fatal(err)
	}
	out.Reset()
	_ = c.transmit() // ends with the input

	b := out.Bytes()
	isLastChunk := be.Uint32(b) == structuredReplyMagic && be.Uint16(b[4:]) == chunkFlagDone
	if !isLastChunk || be.Uint64(b[8:]) != 7 || int(be.Uint32(b[16:])) != len(b)-20 {
		t.Fatalf("got a reply that begins with %x, want one last chunk", b[:20])
	}
	return be.Uint16(b[6:]), b[20:]
}

func words(values ...uint32) (b []byte) {
	for _, value := range values {
		b = be.AppendUint32(b, value)
	}
	return b
}

func TestBlockStatus(t *testing.T) {
	type request = nbdtest.Request
	m := &memory{sparse: true, data: []byte{0, 0, 0, 1, 1, 0, 0, 0}}
	for _, test := range []struct {
		request
		want []byte // the context, then lengths and states
	}{
		{request{Length: 8}, words(0, 3, 3, 2, 0, 3, 3)},
		{request{Offset: 1, Length: 3}, words(0, 2, 3, 1, 0)},
		{request{Flags: nbdtest.OneExtent, Length: 8}, words(0, 3, 3)},
		{request{Flags: nbdtest.OneExtent | nbdtest.FUA, Offset: 3, Length: 1}, words(0, 1, 0)},
	} {
		if kind, got := statusReply(t, m, statusHello, test.request); kind != 5 || !bytes.Equal(got, test.want) {
			t.Errorf("%+v: got %x in a chunk of type %d, want %x", test.request, got, kind, test.want)
		}
	}

	for name, test := range map[string]struct {
		hello string
		request
	}{
		"no context":      {nbdtest.Hello(true), request{Length: 1}},
		"no length":       {statusHello, request{}},
		"past the end":    {statusHello, request{Offset: 1, Length: 8}},
		"negative offset": {statusHello, request{Offset: 1<<64 - 1, Length: 2}},
		"unknown flag":    {statusHello, request{Flags: nbdtest.NoHole, Length: 1}},
	} {
		if kind, got := statusReply(t, m, test.hello, test.request); kind != chunkError || be.Uint32(got) != 22 {
			t.Errorf("%s: got %x in a chunk of type %d, want EINVAL", name, got, kind)
		}
	}
}

func TestBlockStatusIsLimited(t *testing.T) {
	m := &memory{sparse: true, data: bytes.Repeat([]byte{0, 1}, pieceSize)}
	_, payload := statusReply(t, m, statusHello, nbdtest.Request{Length: 2 * pieceSize})
	if extents := len(payload) / 8; extents != maxExtents {
		t.Errorf("got %d extents, want %d", extents, maxExtents)
	}
}

// FuzzContextOptions requires that whatever parses encodes to the same bytes, and that each
// option gets exactly one final reply.
func FuzzContextOptions(f *testing.F) {
	for _, test := range contextOptions {
		if len(test.options) < maxOption {
			f.Add(test.options[16:], test.selected)
		}
	}
	f.Fuzz(func(t *testing.T, data string, selects bool) {
		r, ok := parseContextRequest([]byte(data))
		if ok && contextData(r.export, r.queries...) != data {
			t.Errorf("parsed as %q", r)
		}

		option := uint32(optListContexts)
		if selects {
			option = optSetContexts
		}
		replies, c := optionReplies(&memory{sparse: true}, structuredReplies+nbdtest.Option(option, data))
		matched := slices.Equal(replies[1:], []uint32{repContext, repAck})
		onlyFinal := len(replies) == 2 && replies[1] != repContext
		if !matched && !onlyFinal || c.allocation != (selects && matched) {
			t.Errorf("got the replies %x, and a selection: %v", replies[1:], c.allocation)
		}
	})
}
