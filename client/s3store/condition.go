package s3store

import (
	"errors"

	"github.com/tae/tae/client"
)

var errConditionRefused = errors.New("the server refuses If-Match although the object seems unchanged; connect without a caching proxy, " +
	"and if that does not help, stop all writers and pass --unconditional (Config.Unconditional)")

// A condition is the form of If-Match for one kind of upload. A server may treat each differently.
type condition struct {
	multipart bool
	bare      bool // the ETag has no quotes, against the standard
}

func (c condition) probe() probe {
	switch {
	case c.multipart && c.bare:
		return probeBareMultipart
	case c.multipart:
		return probeMultipart
	case c.bare:
		return probeBarePut
	}
	return probePut
}

// commitIfMatch commits an upload in the form of If-Match that its kind has needed so far. Older
// Ceph refuses even the right ETag if it has quotes. So if the server refuses, and checkUnchanged
// finds no change, the other form is tried, and kept for later uploads.
func (s *Store) commitIfMatch(u *upload, checkUnchanged func() error) error {
	multipart := u.id != ""
	needsBare := &s.barePut
	if multipart {
		needsBare = &s.bareMultipart
	}

	u.bare = needsBare.Load()
	for attempt := 1; ; attempt++ {
		err := u.commit()
		switch {
		case !conditionFailed(err) || deleted(err):
			return asChanged(err)
		case checkUnchanged() != nil: // the caller reads the object again, and meets any other error then
			return client.ErrChanged
		case attempt == 2:
			return errConditionRefused
		}

		// A server that ignored the other form would let the upload overwrite a concurrent write.
		other := condition{multipart: multipart, bare: !u.bare}
		if err := s.requireCondition(u.ctx, other, u.attributes); err != nil {
			return err
		}
		u.bare = other.bare
		needsBare.Store(other.bare)
	}
}
