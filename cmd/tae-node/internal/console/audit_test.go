package console

import (
	"html"
	"net/http"
	"net/http/httptest"
	"net/url"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/tae/tae/internal/base/shellwords"
	"github.com/tae/tae/internal/node/audit"
)

func entriesIn(page string) int { return strings.Count(page, `data-label="Event"`) }

// nextStep returns the address of the next step that a page offers, if any.
func nextStep(page string) string {
	if link := regexp.MustCompile(`href="([^"]*)">Search older entries`).FindStringSubmatch(page); link != nil {
		return html.UnescapeString(link[1])
	}
	return ""
}

func TestAuditFormAsFlags(t *testing.T) {
	for _, c := range []struct {
		form auditForm
		want string
	}{
		{auditForm{}, ""},
		{auditForm{Client: "Shop, web-*", Keyset: "tenant-*", Op: "rotate", Result: "refused"},
			"--client '*shop*,web-*' --keyset 'tenant-*' --op rotate --refused"},
		{auditForm{Object: objectID(1), Since: "7d"}, "--object " + objectID(1) + " --since 7d"},
		{auditForm{Since: "2026-03-31", Until: "2026-03-31"}, "--since 2026-03-31T00:00:00Z --until 2026-04-01T00:00:00Z"},
		{auditForm{Since: "2026-03-01 12:30", Until: "2026-03-01 12:30"}, "--since 2026-03-01T12:30:00Z --until 2026-03-01T12:31:00Z"},
		{auditForm{Until: "2026-03-01 12:30:05 UTC"}, "--until 2026-03-01T12:30:06Z"},
		{auditForm{Until: "2026-03-01T12:30:05+01:00"}, "--until '2026-03-01T12:30:05+01:00'"},
	} {
		if got := shellwords.Join(c.form.flags()...); got != c.want {
			t.Errorf("%+v: got %s, want %s", c.form, got, c.want)
		}
		if _, err := c.form.query(); err != nil {
			t.Errorf("%+v: %v", c.form, err)
		}
	}
}

func TestAuditPageAcceptsItsOwnTimes(t *testing.T) {
	get := pages(showing(t, withLog(t, 1, 0)))
	shown := regexp.MustCompile(`class="wide time">([^<]*)`).FindStringSubmatch(get(t, "audit"))[1]
	for _, period := range []string{shown, shown[:len(time.DateOnly)]} {
		page := get(t, "audit?"+url.Values{"since": {period}, "until": {period}}.Encode(), "Searched the whole period")
		if got := entriesIn(page); got != 1 {
			t.Errorf("since and until %s: got %d entries, want 1", period, got)
		}
	}
}

func TestAuditPagesHaveEachMatchOnce(t *testing.T) {
	const reads = 2*maxRows + 50
	get := pages(showing(t, withLog(t, reads, 20<<10)))
	var all string
	steps := 0
	for path := "audit?client=ap&keyset=ord*"; path != ""; steps++ {
		page := get(t, path, "This covers only the log of n1", "--client &#39;*ap*&#39; --keyset &#39;ord*&#39;")
		all += page
		path = nextStep(page)
	}
	if steps != 3 || entriesIn(all) != reads {
		t.Errorf("got %d entries in %d steps, want %d in 3", entriesIn(all), steps, reads)
	}
	for i := range reads {
		if !strings.Contains(all, objectID(i)) {
			t.Errorf("no page has object %d", i)
		}
	}
	get(t, "audit?before=../node.yaml:5", "is not a position in the log")
	get(t, "audit?result=refused&object="+objectID(1), "names no object")
	get(t, "audit?client=other", "No match in the log of n1. Other nodes may have matches.")
}

func TestRefreshRepeatsNoSearch(t *testing.T) {
	h := showing(t, withLog(t, 3, 0)).handler()
	for query, want := range map[string]int{"": 4, "client=&op=": 4, "client=app": 0, "before=" + audit.FileName(1) + ":9999": 0} {
		w, r := httptest.NewRecorder(), httptest.NewRequest("GET", "http://localhost/base/audit?"+query, nil)
		r.AddCookie(&http.Cookie{Name: cookieName, Value: "cookie"})
		r.Header.Set(refreshHeader, "1")
		h.ServeHTTP(w, r)
		page := w.Body.String()
		if got, kept := entriesIn(page), strings.Contains(page, "data-keep"); got != want || kept != (want == 0) {
			t.Errorf("%q: got %d entries and kept %v, want %d entries", query, got, kept, want)
		}
	}
}

// BenchmarkSearchOfOneGB takes every step of a search for the oldest entry. Its process's peak memory is the figure of interest.
func BenchmarkSearchOfOneGB(b *testing.B) {
	get := pages(showing(b, withLog(b, 4_200_000, 0)))
	for b.Loop() {
		var page string
		steps := 0
		for path := "audit?object=" + objectID(0); path != ""; path = nextStep(page) {
			page = get(b, path)
			steps++
		}
		if got := entriesIn(page); got != 1 {
			b.Fatalf("got %d entries in the last step, want 1", got)
		}
		b.ReportMetric(float64(steps), "steps")
	}
}
