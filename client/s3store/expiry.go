package s3store

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/tae/tae/internal/sdk/storemeta"
)

var errExpires = storemeta.Refusal("a lifecycle rule expires the object, and would count its age anew from the rotation; " +
	"keep its epoch until it has expired, or accept that with --restart-expiry (restart_expiry in an inventory, RestartExpiry in Go)")

// requireNoExpiry fails if an upload would postpone the object's deletion. Amazon announces that date with
// each download. Some other servers do not, so their rules are read too.
func (s *Store) requireNoExpiry(ctx context.Context, h *head, tags url.Values) error {
	switch {
	case s.config.RestartExpiry:
		return nil
	case strings.Contains(h.header.Get("X-Amz-Expiration"), "expiry-date"):
		return expiryError(announcedExpiry(h.header))
	case s.isAmazon(h):
		return nil
	}

	rules, err := s.recentLifecycle.get(ctx, s.lifecycleRules)
	if err != nil {
		return fmt.Errorf("reading the lifecycle rules: %w", err)
	}
	var days []int
	for _, r := range rules {
		if r.expires(h.key, h.size, tags) {
			days = append(days, r.Days)
		}
	}
	if len(days) == 0 {
		return nil
	}
	return expiryError(expiryAfter(h.header, slices.Min(days)))
}

// expiryError has the date, unless that could not be read.
func expiryError(date time.Time, err error) error {
	if err != nil {
		return errExpires
	}
	return storemeta.ExpiryRefusal{Refusal: errExpires, Date: date}
}

func announcedExpiry(header http.Header) (time.Time, error) {
	_, rest, _ := strings.Cut(header.Get("X-Amz-Expiration"), `expiry-date="`)
	date, _, _ := strings.Cut(rest, `"`)
	return http.ParseTime(date)
}

// expiryAfter counts the days of a rule from the upload, and rounds up to midnight in UTC, as S3 does.
func expiryAfter(header http.Header, days int) (time.Time, error) {
	uploaded, err := http.ParseTime(header.Get("Last-Modified"))
	return uploaded.AddDate(0, 0, days+1).Truncate(24 * time.Hour), err
}

// lifecycleRules returns none if the server does not show them. It may still announce each expiry.
func (s *Store) lifecycleRules(ctx context.Context) ([]lifecycleRule, error) {
	type configuration struct {
		Rules []lifecycleRule `xml:"Rule"`
	}
	document, err := getDocument[configuration](ctx, s, "", "lifecycle")
	if statusOf(err) == http.StatusNotFound || denied(err) || errors.Is(err, errNotS3) {
		return nil, nil
	}
	return document.Rules, err
}

type lifecycleRule struct {
	Status string
	Prefix string // the older form of Filter
	Filter lifecycleFilter
	Days   int `xml:"Expiration>Days"`
}

// expires reports whether the rule deletes an object at some age.
func (r lifecycleRule) expires(key string, size int64, tags url.Values) bool {
	return r.Status == "Enabled" && r.Days > 0 && strings.HasPrefix(key, r.Prefix) && r.Filter.matches(key, size, tags)
}

type lifecycleFilter struct {
	Prefix string
	Tags   []struct{ Key, Value string } `xml:"Tag"`
	Over   int64                         `xml:"ObjectSizeGreaterThan"`
	Under  int64                         `xml:"ObjectSizeLessThan"`
	And    *lifecycleFilter
}

func (f lifecycleFilter) matches(key string, size int64, tags url.Values) bool {
	for _, tag := range f.Tags {
		if tag.Key != "" && !slices.Contains(tags[tag.Key], tag.Value) {
			return false
		}
	}
	fits := size > f.Over && (f.Under == 0 || size < f.Under)
	return fits && strings.HasPrefix(key, f.Prefix) && (f.And == nil || f.And.matches(key, size, tags))
}
