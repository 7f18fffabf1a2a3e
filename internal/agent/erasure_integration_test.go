//go:build integration

package agent

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tae/tae/internal/cluster/keystate"
	"github.com/tae/tae/internal/node"
	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/internal/testing/clusterstate"
	"github.com/tae/tae/internal/testing/testtier"
	"github.com/tae/tae/netsim"
	"github.com/tae/tae/protocol"
	"github.com/tae/tae/taetest"
)

// An erasureCase has one letter for what happens to tenant-1 on each node: d disables it, w schedules
// its deletion, h does so and a client holds that, X deletes it, s stops the node, and D disables it
// and stops the node later. With L the node claims to have disabled it, also in its metrics.
type erasureCase struct {
	nodes   string
	pages   string // the alerts about tenant-1 that page, without their prefix
	unready string // the nodes whose probe tenant-1 fails
}

var erasureCases = []erasureCase{
	{nodes: "...."},
	{nodes: "d..."}, {nodes: "dd.."}, {nodes: "ddd."}, {nodes: "dddd"},
	{nodes: "w..."}, {nodes: "ww.."}, {nodes: "www."}, {nodes: "wwww"},
	{nodes: "h..."}, {nodes: "hh.."}, {nodes: "hhh."}, {nodes: "hhhh"},
	{nodes: "X..."}, {nodes: "XX.."}, {nodes: "XXX."}, {nodes: "XXXX"},
	{nodes: "Xwww"}, {nodes: "XXw."}, {nodes: "Xww."},
	// A node is down in the middle of an erasure.
	{nodes: "ww.s"}, {nodes: "XX.s"}, {nodes: "wwws"}, {nodes: "Dd.."},
	// Fewer than t claims silence nothing.
	{nodes: "...L"},
	{nodes: "s..L", pages: "ClientWritesStopped QuorumAtLimit WritesStopped"},
	{nodes: "sss.", pages: "ClientQuorumLost QuorumLost", unready: "4"},
	{nodes: "ss.L", pages: "ClientQuorumLost QuorumLost", unready: "3"},
	{nodes: "ss.X", pages: "ClientQuorumLost QuorumLost", unready: "3"},
	{nodes: "sssL", pages: "ClientQuorumLost KeysetAbsent"},
}

// Simulated nodes and agents are probed and scraped before and after each case, and promtool evaluates
// the shipped rules on those metrics.
func TestIntegrationErasureIsNoOutage(t *testing.T) {
	promtool, dir := testtier.Program(t, "promtool"), t.TempDir()
	var tests []ruleTest
	for _, c := range erasureCases {
		t.Run(c.nodes, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { tests = append(tests, c.run(t)) })
		})
	}
	rules, err := filepath.Abs("../../configs/prometheus")
	if err != nil {
		t.Fatal(err)
	}
	file, _ := json.Marshal(struct { // JSON is YAML
		Rules []string   `json:"rule_files"`
		Tests []ruleTest `json:"tests"`
	}{[]string{filepath.Join(rules, "alerts.yaml"), filepath.Join(rules, "client-alerts.yaml")}, tests})
	if err := os.WriteFile(filepath.Join(dir, "test.yaml"), file, 0o600); err != nil {
		t.Fatal(err)
	}
	if out, err := exec.CommandContext(t.Context(), promtool, "test", "rules", filepath.Join(dir, "test.yaml")).CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
}

func (c erasureCase) run(t *testing.T) ruleTest {
	s := shop{taetest.NewCluster(t, 4, 2, taetest.WithoutKeyset(), taetest.WithFullChecks(), taetest.WithMetrics(),
		taetest.WithModes("sealed"), taetest.WithCreate("app", "tenant-*", 2)), t}
	nodes, agents := map[string]http.Handler{}, map[string]http.Handler{}
	stopWatching := map[int]context.CancelFunc{}
	for i := 1; i <= 4; i++ {
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		stopWatching[i] = cancel
		go s.Node(i).Watch(ctx, s.Network.Dial(netsim.Caller{Key: clusterstate.Of(s.Cluster).Config.Members[i-1].Key, Node: i}))
		nodes[fmt.Sprint(i)] = s.Node(i).OpsHandler(nil)
	}
	var a *Agent
	for name, served := range map[string][]string{"any": nil, "pattern": {"tenant-*"}, "names": {"tenant-1", "tenant-2"}} {
		a = newAgent(t, s.Cluster, Config{Keysets: served})
		agents[name] = a.EnableMetrics().Handler()
		for _, key := range []string{"tenant-1", "tenant-2"} {
			s.expect(a, 200, "POST", "transit/keys/"+key, "")
			s.expect(a, 200, "POST", "transit/encrypt/"+key, smallItem)
		}
	}
	time.Sleep(10 * time.Second)
	before := scrapeAll(nodes, agents)

	s.orderAll(c.nodes)
	if strings.Contains(c.nodes, "h") {
		ask(a, "POST", "/v1/transit/encrypt/tenant-1", smallItem)
		time.Sleep(10 * time.Minute)
		if k := s.Node(1).List()[0]; k.Deletion == nil || k.Deletion.State != admin.DestructionHeld {
			t.Errorf("the deletion is %v", k.Deletion)
		}
	}
	time.Sleep(10 * time.Second)
	scrapeAll(nil, agents) // as Prometheus does meanwhile
	for i, verb := range c.nodes {
		if verb == 's' || verb == 'D' {
			stopWatching[i+1]()
			s.Stop(i + 1)
			delete(nodes, fmt.Sprint(i+1))
		}
	}
	time.Sleep(20 * time.Second)
	c.checkProbes(t, nodes, agents)
	return c.ruleTest(before, scrapeAll(nodes, agents))
}

func (s shop) orderAll(verbs string) {
	for i, verb := range verbs {
		switch verb {
		case 'w', 'h':
			s.must(node.ControlOf(s.Node(i+1)).Keeper.Delete(s.t.Context(), "tenant-1", admin.Erasure{After: time.Hour}))
		case 'D':
			s.act(i+1, 'd', "tenant-1")
		case 'L': // it also claims a threshold at which its word would be enough
			s.act(i+1, 'd', "tenant-1")
			s.Network.Lie(i+1, func(req, response []byte) []byte {
				status, err := protocol.ParseStatus(response)
				if protocol.RequestOp(req) != protocol.OpStatus || err != nil {
					return response
				}
				for j, k := range status.Keysets {
					if k.State == keystate.Disabled.String() {
						status.Keysets[j].T = 1
					}
				}
				return status.Append(nil)
			})
		default:
			s.act(i+1, verb, "tenant-1")
		}
	}
}

func (c erasureCase) checkProbes(t *testing.T, nodes, agents map[string]http.Handler) {
	for name, h := range nodes {
		probe := fetch(h, "/readyz")
		if failed := strings.Contains(probe.Body.String(), "tenant-1"); failed != strings.Contains(c.unready, name) {
			t.Errorf("n%s: %d %s", name, probe.Code, probe.Body)
		}
	}
	for name, h := range agents {
		if code := fetch(h, "/readyz").Code; code != http.StatusOK && !strings.Contains(c.pages, "QuorumLost") {
			t.Errorf("the agent %q: %d", name, code)
		}
	}
}

func fetch(h http.Handler, path string) *httptest.ResponseRecorder {
	w := httptest.NewRecorder()
	h.ServeHTTP(w, httptest.NewRequest("GET", path, nil))
	return w
}

var keysetMetric = regexp.MustCompile(`^tae_(quorum|keyset|keys|erased|archived|purged|audit_failures|client_(\w*margin|node_up|disputes|keyset))`)

// scrapeAll returns the value of each series, with the labels that Prometheus would add. It keeps to
// the metrics about quorums and keysets, since each series costs promtool time.
func scrapeAll(nodes, agents map[string]http.Handler) map[string]string {
	values := map[string]string{}
	for job, targets := range map[string]map[string]http.Handler{"tae": nodes, "tae-client": agents} {
		for instance, h := range targets {
			target := fmt.Sprintf("{job=%q,instance=%q,", job, instance)
			values["up"+target+"}"] = "1"
			for line := range strings.Lines(fetch(h, "/metrics").Body.String()) {
				if !keysetMetric.MatchString(line) {
					continue
				}
				space := strings.LastIndexByte(line, ' ')
				name, labels, _ := strings.Cut(strings.TrimSuffix(line[:space], "}"), "{")
				values[name+target+labels+"}"] = strings.TrimSpace(line[space:])
			}
		}
	}
	return values
}

// These types are the parts of a test file of promtool.
type (
	ruleTest struct {
		Name     string        `json:"name"`
		Interval string        `json:"interval"`
		Input    []inputSeries `json:"input_series"`
		Queries  []ruleQuery   `json:"promql_expr_test"`
	}
	inputSeries struct {
		Series string `json:"series"`
		Values string `json:"values"`
	}
	ruleQuery struct {
		Expr    string       `json:"expr"`
		At      string       `json:"eval_time"`
		Samples []ruleSample `json:"exp_samples"`
	}
	ruleSample struct {
		Labels string `json:"labels"`
		Value  int    `json:"value"`
	}
)

// ruleTest has the first metrics for two minutes, and the others for longer than any alert waits to page.
func (c erasureCase) ruleTest(before, after map[string]string) ruleTest {
	test := ruleTest{Name: c.nodes, Interval: "1m"}
	all := maps.Clone(before)
	maps.Copy(all, after)
	for _, series := range slices.Sorted(maps.Keys(all)) {
		first, then := "_x2", "stale"
		if value, ok := before[series]; ok {
			first = value + "x1"
		}
		if value, ok := after[series]; ok {
			then = value + "x7"
		} else if strings.HasPrefix(series, "up{") {
			then = "0x7"
		}
		test.Input = append(test.Input, inputSeries{series, first + " " + then})
	}
	// Only where two nodes are down may anything page for the other tenant.
	pages := `ALERTS{alertstate="firing",severity="page"}`
	if strings.Count(c.nodes, "s") > 1 {
		pages = `ALERTS{alertstate="firing",severity="page",keyset="tenant-1"}`
	}
	query := ruleQuery{Expr: "group by (alertname) (max_over_time(" + pages + "[10m]))", At: "9m"}
	for alert := range strings.FieldsSeq(c.pages) {
		query.Samples = append(query.Samples, ruleSample{fmt.Sprintf(`{alertname="Tae%s"}`, alert), 1})
	}
	test.Queries = []ruleQuery{query}
	return test
}
