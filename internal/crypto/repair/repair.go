// Package repair restores layered objects that were rotated while they were cut into parts. Such
// a rotation reaches only the first part, so the rest of the body lacks some layers.
//
// It has the search for the place where they end, and lets protocol supply the step that needs
// its secrets without exporting it.
package repair

import (
	"fmt"
	"io"
)

// A Seam is a place in a body from which on some layers were missing.
type Seam struct {
	Offset int64 // in bytes; approximate near the start of a chunk
	Layers int
}

// A ChunkError reports a chunk that missing layers do not explain.
type ChunkError struct {
	Offset int64 // in the body, in bytes
	Err    error // protocol.ErrAuthentication
}

func (e *ChunkError) Error() string {
	return fmt.Sprintf("authentication failed in the chunk at byte %d of the body: a part is missing, out of order or altered", e.Offset)
}

func (e *ChunkError) Unwrap() error { return e.Err }

// An Opened is a *protocol.Opened, which this package cannot import.
type Opened interface{ FitsStream(commitment []byte) bool }

// A Body reads a layered body with the missing layers added, and fails with a *ChunkError
// where it cannot. It authenticates single chunks, not the object. Close wipes its keys.
type Body interface {
	io.ReadCloser
	// Seams returns those that were passed so far, with offsets in the body.
	Seams() []Seam
}

// NewBody returns the restored form of the body in src. It fails unless the secret fits the
// slots of the header. Package protocol supplies the implementation.
var NewBody func(secret Opened, src io.Reader) (Body, error)
