package console

import (
	"net/http"
	"slices"
	"strings"

	"github.com/tae/tae/internal/base/shellwords"
	"github.com/tae/tae/internal/node/audit"
)

type auditPage struct {
	Form    map[string]string
	Error   string
	Tail    audit.Tail
	Oldest  *audit.Line
	Lines   excerpt[*audit.Line]
	Command string
}

func (s *Server) audit(r *http.Request, now snapshot) auditPage {
	p := auditPage{Form: map[string]string{}}
	var flags []string
	for _, name := range []string{"client", "keyset", "op", "object", "since", "until"} {
		if p.Form[name] = strings.TrimSpace(r.FormValue(name)); p.Form[name] != "" {
			flags = append(flags, "--"+name, p.Form[name])
		}
	}
	p.Form["result"] = r.FormValue("result") // which `audit find` has no flag for
	if result := p.Form["result"]; result != "" && result != "refused" {
		p.Error = "result: must be empty or refused"
		return p
	}
	if now.Config == nil || now.Config.Audit.Off {
		p.Error = "The audit log is disabled, or the configuration is invalid."
		return p
	}
	q := audit.Query{Clients: []string{p.Form["client"]}, Keysets: []string{p.Form["keyset"]}, Ops: []string{p.Form["op"]}}
	if ids := p.Form["object"]; ids != "" {
		q.Objects = strings.Split(ids, ",")
	}
	err := q.Complete(p.Form["since"], p.Form["until"])
	if err == nil {
		p.Tail, err = audit.ReadTail(now.Config.Audit.Dir)
	}
	if err != nil {
		p.Error = strings.TrimPrefix(err.Error(), "--")
		return p
	}
	lines := p.Tail.Lines
	if len(lines) > 0 {
		p.Oldest = lines[len(lines)-1]
	}
	if len(flags) > 0 {
		lines = matching(p.Tail, q)
	}
	if p.Form["result"] != "" {
		lines = slices.DeleteFunc(slices.Clone(lines), func(l *audit.Line) bool { return !refused(l) })
	}
	p.Lines, p.Command = first(lines), "tae-node audit find "+shellwords.Join(append(flags, now.Config.Audit.Dir)...)
	return p
}

func refused(l *audit.Line) bool { return l.Result != "" && l.Result != "ok" }

// matching returns the decryptions, rotations and refusals that match q. A client without any right
// is refused before it can ask for a decryption, so its entries are of another operation.
func matching(tail audit.Tail, q audit.Query) []*audit.Line {
	if len(q.Ops) > 0 || len(q.Objects) > 0 { // only decryptions and rotations can match
		return tail.Find(q)
	}
	return slices.DeleteFunc(slices.Clone(tail.Lines), func(l *audit.Line) bool {
		shown := l.Op == "decrypt" || l.Op == "rotate" || refused(l)
		return !shown || !q.Admits(l)
	})
}
