package s3store

import (
	"context"
	"net/http"
	"net/url"
	"sync"
)

// tagCounts decides whether an object without the header X-Amz-Tagging-Count has no tags. Some
// servers never send that header, and Amazon omits it for those who may not read tags.
type tagCounts struct {
	mu       sync.Mutex
	sent     bool // the server is Amazon, or has sent a count
	reliable bool // the last read of tags succeeded, and agreed with the count
}

func (c *tagCounts) trusted() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.sent && c.reliable
}

// note records a read of tags: whether the object's count announced any, and whether it found any.
func (c *tagCounts) note(announced, found bool, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.reliable = err == nil && announced == found
	switch {
	case announced:
		c.sent = true
	case found: // an object without tags must not restore the trust
		c.sent = false
	}
}

// tagsOf saves the request where a missing count is known to mean that there are no tags.
func (s *Store) tagsOf(ctx context.Context, h *head) (url.Values, error) {
	announced := isPositive(h.header.Get("X-Amz-Tagging-Count"))
	if !announced && s.tagCounts.trusted() {
		return nil, nil
	}

	type tagging struct {
		Tags []struct{ Key, Value string } `xml:"TagSet>Tag"`
	}
	document, err := queryDocument[tagging](ctx, s, h.key, "tagging", url.Values{})
	if statusOf(err) == http.StatusNotImplemented && !announced { // the server has no tags at all
		err = nil
	}
	s.tagCounts.note(announced, len(document.Tags) > 0, err)

	tags := url.Values{}
	for _, tag := range document.Tags {
		tags.Set(tag.Key, tag.Value)
	}
	return tags, err
}
