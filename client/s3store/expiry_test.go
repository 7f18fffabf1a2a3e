package s3store

import (
	"errors"
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/tae/tae/internal/sdk/storemeta"
	"github.com/tae/tae/internal/testing/s3test"
)

func TestExpiryThatTheServerDoesNotAnnounce(t *testing.T) {
	const (
		enabled = "<Status>Enabled</Status>"
		days    = enabled + "<Expiration><Days>90</Days></Expiration>"
		tag     = "<Tag><Key>kind</Key><Value>log</Value></Tag>"
	)
	for rule, refused := range map[string]bool{
		days + "<Filter/>": true,
		days + "<Filter><Prefix>logs/</Prefix></Filter>":                                         true,
		days + "<Filter><Prefix>keep/</Prefix></Filter>":                                         false,
		days + "<Prefix>keep/</Prefix>":                                                          false,
		days + "<Filter><Tag/></Filter>":                                                         true,
		days + "<Filter><And><Prefix>logs/</Prefix>" + tag + "</And></Filter>":                   true,
		days + "<Filter><And><Prefix>keep/</Prefix>" + tag + "</And></Filter>":                   false,
		days + "<Filter><Tag><Key>kind</Key><Value>contract</Value></Tag></Filter>":              false,
		days + "<Filter><ObjectSizeGreaterThan>3</ObjectSizeGreaterThan></Filter>":               false,
		days + "<Filter><ObjectSizeLessThan>3</ObjectSizeLessThan></Filter>":                     false,
		days + "<Filter><ObjectSizeLessThan>4</ObjectSizeLessThan></Filter>":                     true,
		"<Status>Disabled</Status><Expiration><Days>90</Days></Expiration>":                      false,
		enabled + "<Expiration><Date>2999-01-01T00:00:00Z</Date></Expiration>":                   false,
		enabled + "<Transition><Days>30</Days><StorageClass>GLACIER</StorageClass></Transition>": false,
	} {
		fake := s3test.StartFake(t)
		fake.Set("logs/a", []byte("old"), nil)
		fake.Intercept(func(w http.ResponseWriter, r *http.Request, next http.HandlerFunc) {
			switch query := r.URL.Query(); {
			case query.Has("lifecycle"):
				fmt.Fprintf(w, "<LifecycleConfiguration><Rule>%s</Rule></LifecycleConfiguration>", rule)
			case query.Has("tagging"):
				fmt.Fprintf(w, "<Tagging><TagSet>%s</TagSet></Tagging>", tag)
			default:
				next(w, r)
			}
		})

		var want error
		if refused {
			want = errExpires
		}
		if got := appendMark(t.Context(), open(t, fake.Server, Config{}), "logs/a"); !errors.Is(got, want) {
			t.Errorf("%s: got %v, want %v", rule, got, want)
		}
		wantError(t, appendMark(t.Context(), open(t, fake.Server, Config{RestartExpiry: true}), "logs/a"), "")
	}
}

func TestDatesOfExpiry(t *testing.T) {
	header := http.Header{
		"Last-Modified":    {"Wed, 15 Jan 2014 10:30:00 GMT"},
		"X-Amz-Expiration": {`expiry-date="Sun, 19 Jan 2014 00:00:00 GMT", rule-id="three days"`},
	}
	want := time.Date(2014, 1, 19, 0, 0, 0, 0, time.UTC)
	for name, err := range map[string]error{"announced": expiryError(announcedExpiry(header)), "by a rule": expiryError(expiryAfter(header, 3))} {
		if got, _ := errors.AsType[storemeta.ExpiryRefusal](err); !got.Date.Equal(want) {
			t.Errorf("%s: got %v, want %v", name, got.Date, want)
		}
	}
	if got := expiryError(announcedExpiry(http.Header{"X-Amz-Expiration": {`expiry-date="soon"`}})); got != errExpires {
		t.Errorf("without a date: got %#v, want the plain refusal", got)
	}
}
