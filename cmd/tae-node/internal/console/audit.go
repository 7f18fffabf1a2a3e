package console

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/tae/tae/internal/base/shellwords"
	"github.com/tae/tae/internal/node/audit"
)

// The limits of one step of a search, besides maxRows.
const (
	stepBytes = 256 << 20
	stepTime  = 3 * time.Second
)

// refreshHeader marks the requests with which an open page updates itself.
const refreshHeader = "Tae-Refresh"

// flagsAsFields adapts the errors of audit.Query, which name the flags of `tae-node audit find`.
var flagsAsFields = strings.NewReplacer("--since", "since", "--until", "until", "--object", "object", "--op", "operation")

type auditPage struct {
	Form  auditForm
	Error string
	Keep  bool // the page keeps the result that it has

	audit.Step
	At        time.Time
	Live      bool // the newest entries, without a filter
	Continued bool // an earlier step has searched the newer entries
	Limits    string
	Command   string

	// These are addresses of other steps.
	NextURL, FirstURL string
}

func (s *Server) audit(r *http.Request, now snapshot) auditPage {
	p := auditPage{Form: readAuditForm(r)}
	if err := p.search(r, now); err != nil {
		p.Error = flagsAsFields.Replace(err.Error())
	}
	return p
}

func (p *auditPage) search(r *http.Request, now snapshot) error {
	q, err := p.Form.query()
	if err != nil {
		return err
	}
	from, err := audit.ParsePosition(r.FormValue("before"))
	if err != nil {
		return err
	}
	p.Continued = from != audit.Position{}
	p.Live = !q.HasFilter() && !p.Continued
	p.Keep = !p.Live && r.Header.Get(refreshHeader) != "" // a step can take seconds
	if p.Keep {
		return nil
	}
	if now.Config == nil || now.Config.Audit.Off {
		return errors.New("the audit log is disabled, or the configuration is invalid")
	}

	ctx, cancel := context.WithTimeout(r.Context(), stepTime)
	defer cancel()
	p.At = time.Now()
	p.Step, err = audit.Browse(ctx, now.Config.Audit.Dir, q, from, audit.StepLimits{Matches: maxRows, Bytes: stepBytes})
	if err != nil {
		return err
	}
	p.Limits = fmt.Sprintf("%d matches, %d MiB or %s", maxRows, stepBytes>>20, span(stepTime))
	args := append(p.Form.flags(), "--cluster", now.Config.Cluster, now.Config.Audit.Dir)
	p.Command = "tae-node audit find " + shellwords.Join(args...)

	// Later steps need the IDs that this one has linked.
	next := p.Form
	next.Object = strings.Join(p.Objects, ",")
	p.FirstURL = next.address("")
	if p.Next != nil {
		p.NextURL = next.address(p.Next.String())
	}
	return nil
}

// An auditForm has the filters as they were entered.
type auditForm struct{ Client, Keyset, Op, Result, Object, Since, Until string }

func readAuditForm(r *http.Request) auditForm {
	field := func(name string) string { return strings.TrimSpace(r.FormValue(name)) }
	return auditForm{Client: field("client"), Keyset: field("keyset"), Op: field("op"), Result: field("result"),
		Object: field("object"), Since: field("since"), Until: field("until")}
}

// address returns the page of the step that begins at a position.
func (f auditForm) address(before string) string {
	fields := url.Values{}
	for name, value := range map[string]string{"client": f.Client, "keyset": f.Keyset, "op": f.Op, "result": f.Result,
		"object": f.Object, "since": f.Since, "until": f.Until, "before": before} {
		if value != "" {
			fields.Set(name, value)
		}
	}
	return "audit?" + fields.Encode()
}

func (f auditForm) query() (audit.Query, error) {
	q := audit.Query{Clients: namePatterns(f.Client), Keysets: namePatterns(f.Keyset), Ops: []string{f.Op}, Refused: f.Result == "refused"}
	if f.Result != "" && !q.Refused {
		return q, errors.New("result: must be empty or refused")
	}
	if f.Object != "" {
		q.Objects = strings.Split(f.Object, ",")
	}
	err := q.Complete(f.period())
	return q, err
}

// flags returns the flags with which `tae-node audit find` has the same query.
func (f auditForm) flags() (flags []string) {
	since, until := f.period()
	for _, flag := range [][2]string{
		{"--client", strings.Join(namePatterns(f.Client), ",")},
		{"--keyset", strings.Join(namePatterns(f.Keyset), ",")},
		{"--op", f.Op}, {"--object", f.Object}, {"--since", since}, {"--until", until},
	} {
		if flag[1] != "" {
			flags = append(flags, flag[:]...)
		}
	}
	if f.Result == "refused" {
		flags = append(flags, "--refused")
	}
	return flags
}

// period returns the bounds as `tae-node audit find` takes them. Its --until excludes the time that it
// names, whereas the form's includes the whole day, minute or second.
func (f auditForm) period() (since, until string) {
	since, _ = boundsOf(f.Since)
	_, until = boundsOf(f.Until)
	return since, until
}

// boundsOf returns the start and the end of a time as the pages show it, which may be shortened.
// It leaves any other text to audit.Query.
func boundsOf(text string) (start, end string) {
	for layout, length := range map[string]time.Duration{time.DateOnly: 24 * time.Hour, "2006-01-02 15:04": time.Minute, time.DateTime: time.Second} {
		if at, err := time.Parse(layout, strings.TrimSuffix(text, " UTC")); err == nil {
			return at.Format(time.RFC3339), at.Add(length).Format(time.RFC3339)
		}
	}
	return text, text
}
