package nbd

// allocationContext is the only metadata context. It tells a client where the holes are.
const (
	allocationContext = "base:allocation"
	allocationID      = 0

	maxExtents = 4096 // in one reply, which must fit into a buffer
)

// A contextRequest is the data of an option that lists or selects metadata contexts.
type contextRequest struct {
	export  string
	queries []string
}

func parseContextRequest(data []byte) (r contextRequest, ok bool) {
	r.export, data, ok = cutString(data)
	if !ok || len(data) < 4 {
		return contextRequest{}, false
	}
	count := be.Uint32(data)
	data = data[4:]

	for range count {
		var query string
		query, data, ok = cutString(data)
		if !ok {
			return contextRequest{}, false
		}
		r.queries = append(r.queries, query)
	}
	return r, len(data) == 0
}

// cutString removes a string that follows its length.
func cutString(b []byte) (s string, rest []byte, ok bool) {
	if len(b) < 4 || be.Uint32(b) > uint32(len(b)-4) {
		return "", nil, false
	}
	end := 4 + be.Uint32(b)
	return string(b[4:end]), b[end:], true
}

// matchesAllocation applies wildcards only to a listing. There, the lack of a query is one too.
func (r contextRequest) matchesAllocation(listing bool) bool {
	for _, query := range r.queries {
		if query == allocationContext || listing && query == "base:" {
			return true
		}
	}
	return listing && len(r.queries) == 0
}

// contexts answers an option that lists or selects metadata contexts.
func (c *connection) contexts(option uint32, data []byte) {
	listing := option == optListContexts
	r, ok := parseContextRequest(data)
	switch {
	case !c.Device.Sparse():
		c.replyOption(option, repErrUnsupported, nil)
	case !ok:
		c.replyOption(option, repErrInvalid, []byte("the lengths in this option do not add up"))
	case !listing && !c.structured:
		c.replyOption(option, repErrInvalid, []byte("negotiate structured replies first"))
	case r.export != "":
		c.replyOption(option, repErrUnknown, []byte(errExportName.Error()))
	case !r.matchesAllocation(listing):
		c.replyOption(option, repAck, nil)
	default:
		if !listing {
			c.allocation = true
		}
		c.replyOption(option, repContext, append(be.AppendUint32(nil, allocationID), allocationContext...))
		c.replyOption(option, repAck, nil)
	}
}

// blockStatus may describe only the start of the range. The client then asks for the rest.
func (c *connection) blockStatus(r *request, buf *buffer) {
	if r.status != success {
		c.send(appendErrorChunk(buf[:0], r))
		return
	}
	limit := maxExtents
	if r.flags&cmdFlagOneExtent != 0 {
		limit = 1
	}

	payload := be.AppendUint32(buf[headroom:headroom], allocationID)
	for i := 0; i < limit && r.length > 0; i++ {
		length, hole := c.Device.Extent(r.offset)
		length = min(length, r.length)
		var state uint32
		if hole {
			state = stateHole | stateZero
		}
		payload = be.AppendUint32(payload, uint32(length))
		payload = be.AppendUint32(payload, state)
		r.offset += length
		r.length -= length
	}

	r.length = 0 // makes this chunk the last
	header := appendChunk(buf[:0], r, chunkBlockStatus, len(payload))
	c.send(buf.join(header, payload))
}
