package agent

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"runtime"
)

var errUnreadable = fmt.Errorf("%w: the body could not be read", errInput)

// A call is a request with its body and the resources that it holds.
type call struct {
	*http.Request
	ticket
	body    []byte
	id      string // the request_id
	hashes  requestHashes
	objects *objectLog
}

func (c *call) finish() {
	clear(c.body)
	if c.Context().Err() != nil {
		c.noteLoss()
	}
	c.release()
}

// callerHasGone reports whether the caller has closed its connection. Call it after readBody. In an overload,
// decoding and preparing the requests of such callers would take all processors.
func (c *call) callerHasGone() bool {
	if !c.admission.losesCallers() {
		return false
	}
	runtime.Gosched() // net/http notices it in a goroutine that it has started at the end of the body
	return c.Context().Err() != nil
}

// readBody reads at most limit bytes, once there is memory for them.
func (c *call) readBody(limit int64) error {
	switch {
	case c.ContentLength < 0:
		return c.readChunked(limit)
	case c.ContentLength > limit:
		// Many clients read no response until they have sent everything.
		_, _ = io.CopyN(io.Discard, c.Body, 2*limit)
		return bodyTooLarge(limit)
	}
	if err := c.acquire(c.Context(), bodyMemory, c.ContentLength); err != nil {
		return err
	}
	c.body = make([]byte, c.ContentLength)
	if _, err := io.ReadFull(c.Body, c.body); err != nil {
		return errUnreadable
	}
	return nil
}

// readChunked reserves the whole limit, but only for a body that proves not to be small.
func (c *call) readChunked(limit int64) error {
	var body bytes.Buffer
	defer func() { c.body = body.Bytes() }()
	n, err := body.ReadFrom(io.LimitReader(c.Body, smallRequest))
	if err == nil && n == smallRequest {
		if err := c.acquire(c.Context(), bodyMemory, limit); err != nil {
			return err
		}
		_, err = body.ReadFrom(io.LimitReader(c.Body, limit-n+1))
	}
	switch {
	case err != nil:
		return errUnreadable
	case int64(body.Len()) > limit:
		return bodyTooLarge(limit)
	}
	return nil
}

func bodyTooLarge(limit int64) error {
	return fmt.Errorf("%w: the body exceeds %d bytes; send a smaller request, or raise --max-body", errTooMuch, limit)
}

// workEstimate returns the bytes needed to answer a body, before decoding takes any. The data
// exist decoded, processed and encoded, and so does the header of each object.
func workEstimate(body []byte, objectSize int) int64 {
	const bookkeeping = 512
	items := bytes.Count(body, []byte(",")) + 1 // an upper bound in every text encoding
	return 3*int64(len(body)) + int64(items)*int64(bookkeeping+3*objectSize)
}
