package s3store

import (
	"fmt"
	"net/http"
	"regexp"
	"strings"
	"testing"

	"github.com/tae/tae/internal/testing/s3test"
)

func TestForeignResponseWithStatus200IsAnError(t *testing.T) {
	t.Parallel()
	fake := s3test.StartFake(t)
	for _, key := range []string{"a", "b", "c"} {
		fake.Set(key, []byte("old"), nil)
	}
	all := func(string) bool { return true }
	replace := func(s *Store) error { return appendMark(t.Context(), s, "a") }
	for request, run := range map[string]func(*Store) error{
		"list-type":          func(s *Store) error { return s.List(t.Context(), "", all) },
		"continuation|after": func(s *Store) error { return s.List(t.Context(), "", all) },
		"uploads":            func(s *Store) error { _, err := s.OpenUploads(t.Context()); return err },
		"version":            func(s *Store) error { return s.OldVersions().List(t.Context(), "", all) },
		"GET /bucket/a":      func(s *Store) error { _, _, err := s.Open(t.Context(), "a"); return err },
		"PUT /bucket/a":      replace,
		"acl=":               replace,
		"tagging=":           replace,
	} {
		for _, page := range []string{"<html><body>Back soon</body></html>", "<ListAllMyBucketsResult/>", "<ListBucketResult>", "{}", ""} {
			fake.Intercept(func(w http.ResponseWriter, r *http.Request, next http.HandlerFunc) {
				if regexp.MustCompile(request).MatchString(r.Method + " " + r.RequestURI) {
					fmt.Fprint(w, page)
				} else {
					next(w, r)
				}
			})
			if err := run(open(t, fake.Server, Config{})); !strings.Contains(fmt.Sprint(err), "invalid response") {
				t.Errorf("%s answered with %q: %v", request, page, err)
			}
		}
	}
}
