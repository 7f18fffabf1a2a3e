package console

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tae/tae/internal/base/shellwords"
	"github.com/tae/tae/internal/cli/diagnosis"
	"github.com/tae/tae/internal/cli/doctor"
	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/internal/cluster/keystate"
	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/internal/node/audit"
	"github.com/tae/tae/internal/testing/memberstates"
)

const markup = `<img id="injected" src=x>'$(id)`

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// healthyNode is n1 of three nodes that serve epoch 2 of a keyset with threshold 2.
func healthyNode(t testing.TB) *doctor.Observation {
	peer := func(name string) admin.NodeAnswer {
		return admin.NodeAnswer{Name: name, Keysets: []admin.KeysetState{{ID: "1", Epoch: 2, Kind: keystate.Active}}}
	}
	return &doctor.Observation{
		Config: &config.Node{Name: "n1", Audit: config.Audit{Dir: t.TempDir()}}, Cluster: &config.Cluster{}, Policy: &config.Policy{},
		Status: &admin.NodeStatus{Node: "n1", Keysets: []admin.KeysetInfo{{Name: "orders", ID: "1", Epoch: 2, T: 2, N: 3, Members: []string{"n1", "n2", "n3"}, Kind: keystate.Active}}},
		Others: []admin.NodeAnswer{peer("n2"), peer("n3")},
	}
}

func showing(t testing.TB, o *doctor.Observation) *Server {
	s := &Server{dir: t.TempDir(), token: "token", cookie: "cookie", base: "/base"}
	s.source.observe = func(context.Context) *doctor.Observation {
		if o.Status != nil {
			auditFails := slices.ContainsFunc(o.Findings, func(f doctor.Finding) bool { return f.Check == admin.AboutAudit })
			o.Diagnosis = diagnosis.New(o.Status, auditFails, o.Others)
		}
		return o
	}
	return s
}

func request(h http.Handler, method, target string, cookie credential) *httptest.ResponseRecorder {
	w, r := httptest.NewRecorder(), httptest.NewRequest(method, target, nil)
	r.AddCookie(&http.Cookie{Name: cookieName, Value: string(cookie)})
	h.ServeHTTP(w, r)
	return w
}

// pages returns a function that fetches a page and requires the given texts in it.
func pages(s *Server) func(t testing.TB, path string, want ...string) string {
	h := s.handler()
	return func(t testing.TB, path string, want ...string) string {
		t.Helper()
		w := request(h, "GET", "http://localhost"+s.base+"/"+path, s.cookie)
		for _, text := range append(want, "</html>") {
			if !strings.Contains(w.Body.String(), text) {
				t.Fatalf("/%s lacks %q:\n%.6000s", path, text, w.Body)
			}
		}
		return w.Body.String()
	}
}

func TestAccess(t *testing.T) {
	h := showing(t, healthyNode(t)).handler()
	for _, c := range []struct {
		method, target string
		cookie         credential
		want           int
	}{
		{"GET", "127.0.0.1:1/?token=token", "", 303},
		{"GET", "[::1]:1/base/", "cookie", 200},
		{"GET", "localhost/base/static/console.js", "cookie", 200},
		{"GET", "localhost/?token=other", "", 403},
		{"GET", "localhost/base/audit", "", 403},
		{"GET", "localhost/base/", "token", 403},
		{"GET", "localhost.invalid/base/", "cookie", 421},
		{"GET", "localhost.invalid/?token=token", "", 421},
		{"POST", "localhost/base/", "cookie", 405},
	} {
		w := request(h, c.method, "http://"+c.target, c.cookie)
		granted := w.Header().Get("Set-Cookie") == "tae-console=cookie; Path=/base/; HttpOnly; SameSite=Lax"
		if w.Code != c.want || granted != (c.want == 303) || w.Header().Get("Content-Security-Policy") != securityPolicy {
			t.Errorf("%+v: %d %v", c, w.Code, w.Header())
		}
	}
	for _, addr := range []string{":x", "0.0.0.0:x", "[::]:x", "7800"} {
		if _, err := Listen(addr, t.TempDir(), ""); !errors.Is(err, ErrAddress) {
			t.Errorf("%s: %v", addr, err)
		}
	}
}

func requireFullChecks(o *doctor.Observation) {
	o.Status.RequireFullChecks = []string{"*"}
	o.Status.Keysets[0].Suite = "tae1"
}

func TestHealth(t *testing.T) {
	for name, c := range map[string]struct {
		change            func(*doctor.Observation)
		health, tolerance string
	}{
		"all serve":   {func(*doctor.Observation) {}, "Healthy", "tolerates 1 failure"},
		"full checks": {requireFullChecks, "Healthy", "writes tolerate no failure"},
		"too few for full checks": {func(o *doctor.Observation) {
			requireFullChecks(o)
			o.Others[0].Keysets = nil
		}, "Cannot encrypt", "cannot encrypt: 2 serving, 3 needed"},
		"peer behind":      {func(o *doctor.Observation) { o.Others[0].Keysets[0].Epoch = 1 }, "Degraded", "tolerates no failure"},
		"disabled at peer": {func(o *doctor.Observation) { o.Others[0].Keysets[0].Kind = keystate.Disabled }, "Degraded", "disabled on n2"},
		"audit log fails": {func(o *doctor.Observation) {
			o.Findings = []doctor.Finding{{Level: doctor.Fail, Check: admin.AboutAudit}}
		}, "Degraded", "not served by n1"},
		"alone":         {func(o *doctor.Observation) { o.Others = nil }, "Keysets unavailable", "no quorum"},
		"damaged":       {func(o *doctor.Observation) { o.Status.Keysets[0].Kind = keystate.Damaged }, "Keysets unavailable", "not served by this node"},
		"joined":        {func(o *doctor.Observation) { o.Status.Keysets[0].Kind = keystate.AwaitKeys }, "Keysets unavailable", "not served by this node"},
		"lagging":       {func(o *doctor.Observation) { o.Status.Keysets[0].Kind = keystate.AwaitSignatures }, "Keysets unavailable", "not served by this node"},
		"being created": {func(o *doctor.Observation) { o.Status.Keysets[0].Kind, o.Others = keystate.AwaitSignatures, nil }, "Healthy", "waiting for signatures"},
		"stopped":       {func(o *doctor.Observation) { o.Status = nil }, "Node not responding", "It last responded"},
		"invalid files": {func(o *doctor.Observation) { *o = doctor.Observation{} }, "Invalid configuration", ">unknown<"},
	} {
		t.Run(name, func(t *testing.T) {
			o := healthyNode(t)
			s := showing(t, o)
			get := pages(s)
			get(t, "", "Healthy")
			c.change(o)
			s.source.latest.At = time.Now().Add(-2 * maxAge)
			page := get(t, "", c.health, c.tolerance)
			if o.Status != nil && o.Findings == nil && strings.Contains(page, "keysets below") == (c.health == "Healthy") {
				t.Error("the list of tasks contradicts the verdict")
			}
			for _, path := range []string{"keyset?name=orders", "keyset?name=other", "clients", "audit"} {
				get(t, path, c.health)
			}
		})
	}
}

func TestArchivedEpoch(t *testing.T) {
	o := healthyNode(t)
	o.Status.Keysets = append([]admin.KeysetInfo{{Name: "orders", ID: "1", Epoch: 1, T: 2, N: 3, Kind: keystate.Destroyed,
		Archive: &admin.Archive{Here: true, Holders: 1, Until: time.Date(2030, 1, 2, 0, 0, 0, 0, time.UTC)},
		Recall:  &admin.Recall{Clients: []string{"shop"}, PerClient: []admin.RecalledFor{{Client: "shop", Members: 1}}, Members: 1, ToDecrypt: 2, ToRotate: 2}}}, o.Status.Keysets...)
	pages(showing(t, o))(t, "keyset?name=orders", "archived by 1 member, here until 2030-01-02", "a recall needs 2", "recalled for shop")
}

func TestManyWaitsShareOneCard(t *testing.T) {
	o := healthyNode(t)
	for i, days := range []time.Duration{30, 7, 9} {
		name := fmt.Sprint("tenant-", i)
		cancel := admin.Remedy{Advice: "to keep the keys", Commands: []admin.Command{{Node: "n1", Line: "cancel " + name}}}
		o.Findings = append(o.Findings, doctor.Finding{Level: doctor.OK, Check: "keyset " + name, Keyset: name, Fault: doctor.Fault{Kind: "wait"},
			Due: time.Now().Add(days * 24 * time.Hour), Remedies: []doctor.Remedy{{Remedy: cancel}}})
	}
	page := pages(showing(t, o))(t, "", "Healthy, but keys are due to be erased", "3 keysets", "first those of tenant-1: 7 days left",
		"Copy cancel tenant-1\ncancel tenant-2\ncancel tenant-0")
	if got := strings.Count(page, "<li><h3>"); got != 1 {
		t.Errorf("got %d cards, want 1", got)
	}
}

func scripted(advice string, lines ...string) []doctor.Remedy {
	return []doctor.Remedy{{Remedy: admin.Remedy{Advice: advice}, Script: lines}}
}

func TestTaskShowsTheCommandsOfAFinding(t *testing.T) {
	o := healthyNode(t)
	o.Findings = []doctor.Finding{{Level: doctor.Warn, Check: "keyset orders", Text: "epoch 1 is destroyed", Remedies: scripted("recall it", "open | recall")}}
	pages(showing(t, o))(t, "", "epoch 1 is destroyed", "open | recall")
}

func TestTextStaysText(t *testing.T) {
	o := healthyNode(t)
	o.Others[0].Software = markup
	o.Findings = []doctor.Finding{{Level: doctor.Fail, Check: markup, Text: markup, Remedies: scripted("`"+markup+"`", markup)}}
	get := pages(showing(t, o))
	for _, path := range []string{"?q=", "keyset?name=", "clients?q=", "audit?client=", "audit?since="} {
		if strings.Contains(get(t, path+url.QueryEscape(markup), "&lt;img id"), "<img id") {
			t.Errorf("%s: markup was not escaped", path)
		}
	}
	words := []string{"", "a b", "it's", "$(echo x)", "`echo x`", "*=decrypt", "~", `\`, "a;b"}
	out, err := exec.Command("sh", "-c", "printf '%s|' "+shellwords.Join(append(words, "\x03\n")...)).Output()
	if want := strings.Join(words, "|") + "|\ufffd\ufffd|"; err != nil || string(out) != want {
		t.Errorf("the shell received %q, want %q: %v", out, want, err)
	}
}

// withLog returns a node whose log has the given number of decryptions, then last.
func withLog(t testing.TB, lines int, fileSize int64, last ...audit.Line) *doctor.Observation {
	o := healthyNode(t)
	log, err := audit.Open(o.Config.Audit.Dir, "n1", fileSize)
	must(t, err)
	for i := range lines {
		must(t, log.Append(audit.Line{Kind: "request", Op: "decrypt", Client: "app", Keyset: "orders", Result: "ok", Objects: []string{objectID(i)}}, false))
	}
	for _, line := range last {
		must(t, log.Append(line, false))
	}
	must(t, log.Close())
	return o
}

func objectID(i int) string { return fmt.Sprintf("%016d", i) }

func TestAuditPage(t *testing.T) {
	o := withLog(t, 6000, 300<<10, audit.Line{Kind: "request", Op: "rotate", Client: "rotator", Result: "ok", Objects: []string{objectID(3000)}, RotatedTo: []string{objectID(9000)}})
	get := pages(showing(t, o))
	for query, want := range map[string]int{"": maxRows, "client=rotator": 1, "op=rotate&since=1d": 1, "until=1d": 0, "keyset=other": 0,
		"object=" + objectID(9000): 2, "object=" + objectID(1): 1} {
		page := get(t, "audit?"+query, "This covers only the log of n1")
		if got := strings.Count(page, `data-label="Event"`); got != want || strings.Contains(page, "damaged") {
			t.Errorf("%q: %d rows, want %d and no damage", query, got, want)
		}
	}
	get(t, "audit?since=yesterday", "is not a time")
	files, err := audit.Files(o.Config.Audit.Dir)
	must(t, err)
	must(t, os.WriteFile(files[len(files)-1], []byte("garbage\n{\"seq\":"), 0o600))
	get(t, "audit", "1 damaged line ignored")
}

func BenchmarkAuditPage(b *testing.B) {
	for _, lines := range []int{10_000, 500_000} {
		b.Run(fmt.Sprint("lines=", lines), func(b *testing.B) {
			get := pages(showing(b, withLog(b, lines, 0)))
			b.ReportAllocs()
			for b.Loop() {
				get(b, "audit?client=app", objectID(lines-1))
			}
		})
	}
}

func TestObjectGrantsAreListed(t *testing.T) {
	o := healthyNode(t)
	o.Cluster.Clients = map[string]config.PublicKey{"support": {1}}
	live, expired := config.Hash{0xaa}, config.Hash{0xbb}
	o.Policy.GrantObject(config.ObjectGrant{Client: "support", Keyset: "cards", Object: live, Expires: 1e10})
	o.Policy.GrantObject(config.ObjectGrant{Client: "support", Keyset: "cards", Object: expired, Expires: 1e9})
	page := pages(showing(t, o))
	if text := page(t, "clients", live.String(), "2286-11-20"); strings.Contains(text, expired.String()) || strings.Contains(text, "no rights") {
		t.Error(text)
	}
	page(t, "clients?q=AA00", live.String())
}

func TestMemberStates(t *testing.T) {
	memberstates.Run(t, func(c memberstates.Case) bool {
		now := snapshot{Observation: new(doctor.Observation)}
		now.Status, now.Others = c.AtFirst(t)
		now.epochs = now.Status.Keysets
		now.Config = new(config.Node)
		now.Diagnosis = diagnosis.New(now.Status, false, now.Others)
		now.keysets = keysetRows(now)
		if got := now.keysets[0].Tolerance.Text; strings.Contains(got, "disabled or deleted") != c.Withdrawn {
			t.Errorf("%v: got %q", c, got)
		}
		return health(now).Level != doctor.Fail || now.keysets[0].readOnly // the table is about reads
	})
}

func TestAuditFiltersKeepRefusals(t *testing.T) {
	get := pages(showing(t, withLog(t, 3, 0,
		audit.Line{Kind: "request", Client: "billing", Keyset: "cards", Result: "denied by policy", Detail: "certificate request"},
		audit.Line{Kind: "request", Op: "encrypt", Client: "billing", Keyset: "orders", Result: "denied by policy"},
		audit.Line{Kind: "request", Op: "encrypt", Client: "app", Keyset: "orders", Result: "ok"},
		audit.Line{Kind: "request", Op: "decrypt", Client: "app", Keyset: "orders", Result: "denied by policy"})))
	for query, want := range map[string]int{"client=billing": 2, "client=app": 4, "keyset=card*": 1, "since=1d": 6, "until=1d": 0, "since=2999-01-01": 0,
		"op=decrypt": 4, "result=refused": 3, "result=refused&client=app": 1, "result=refused&op=rotate": 0, "object=" + objectID(1): 1} {
		if got := strings.Count(get(t, "audit?"+query), `data-label="Event"`); got != want {
			t.Errorf("%q: %d rows, want %d", query, got, want)
		}
	}
	get(t, "audit?result=denied", "must be empty or refused")
}

func TestOneCardForOneFault(t *testing.T) {
	for _, tenants := range []int{0, 1000} {
		names := []string{"a", "orders", "7"}
		for i := range tenants {
			names = append(names, fmt.Sprint("tenant-", i))
		}
		o := healthyNode(t)
		o.Others[0].Name, o.Others[1].Name = "2nd", "3rd"
		fault := func(keyset, node string, epoch int) {
			o.Findings = append(o.Findings, doctor.Finding{Level: doctor.Fail, Check: "keyset " + keyset, Keyset: keyset,
				Fault: doctor.Fault{Kind: "damaged", Peers: node},
				Text:  fmt.Sprintf("at %s: epoch %d of %s is damaged in file e%031x.tae", node, epoch, keyset, epoch)})
		}
		for i, name := range names {
			fault(name, "2nd", i)
			o.Status.Keysets = append(o.Status.Keysets, admin.KeysetInfo{Name: name, ID: name, RepairsAsked: []string{"2nd"}})
		}
		fault("orders", "3rd", 1)
		o.Findings = append(o.Findings, doctor.Finding{Level: doctor.Warn, Check: "backup", Text: "another fault"})
		get := pages(showing(t, o))
		page := get(t, "", fmt.Sprint("<span>", len(names), " keysets"), "This concerns 7, a, orders", "at 3rd", "another fault", "keyset accept a --from 2nd")
		if got := strings.Count(page, "<li><h3>"); got != 4 {
			t.Errorf("%d tenants: %d cards, want one for each peer, the repairs and the backup", tenants, got)
		}
		get(t, "keyset?name=orders", "at 2nd: epoch 1 of orders", "keyset accept orders --from 2nd")
	}
}

// Each word is a box, so a line break within one would show the words of two commands out of order.
func TestCommandsKeepTheirLines(t *testing.T) {
	o := healthyNode(t)
	o.Findings = []doctor.Finding{{Level: doctor.Warn, Check: "client app", Remedies: scripted("", "a b", "c d")}}
	pages(showing(t, o))(t, "", "<span>a</span> <span>b</span>\n<span>c</span> <span>d</span>")
}
