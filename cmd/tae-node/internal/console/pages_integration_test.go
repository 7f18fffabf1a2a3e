//go:build integration && unix

package console

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/base/shellwords"
	"github.com/tae/tae/internal/testing/inputs"
	"github.com/tae/tae/internal/testing/testtier"
)

// awaitRefresh returns once a request that the page makes from now on has been applied. The second one follows that.
func (b *browser) awaitRefresh(t *testing.T) {
	t.Helper()
	b.do(t, chromedp.Evaluate[chromedp.Void]("performance.clearResourceTimings()"))
	b.await(t, "String(performance.getEntriesByType('resource').filter((r) => r.initiatorType === 'fetch').length > 2)", "true")
}

func TestIntegrationPagesSayWhatTheyKnow(t *testing.T) {
	testtier.Costly(t)
	inputs.Declare(t)
	c := startCluster(t, 4)
	c.run(t, 1, "keyset create tenant-10 --threshold 2 --no-wait")
	c.run(t, 1, "keyset create tenant-2 --threshold 2 --no-wait")
	c.run(t, 1, "keyset create orders --threshold 3 --no-wait")
	c.awaitEpochs(t, 3)
	app, err := client.Open(t.Context(), client.WithConfigFile(c.ClientConfig()))
	must(t, err)
	defer app.Close()
	address, _ := startConsole(t, "console", "--dir", c.NodeDirs()[0])
	b := startBrowser(t)
	b.signIn(t, address)
	step := func(name string, f func(*testing.T)) {
		if !t.Run(name, f) {
			t.FailNow()
		}
	}
	const rows = "document.querySelectorAll('#entries tbody tr').length + ' rows'"
	// searchAll runs the offered command as the page says, and returns its output.
	searchAll := func(t *testing.T, part string) string {
		command := b.copied(t, part)
		for _, dir := range c.NodeDirs()[1:] {
			command += " " + shellwords.Join(filepath.Join(dir, "audit"))
		}
		out, err := exec.Command("sh", "-c", command).CombinedOutput()
		if err != nil {
			t.Fatalf("%s: %v\n%s", command, err, out)
		}
		return string(out)
	}

	step("filter in a narrow window", func(t *testing.T) {
		b.do(t, chromedp.EmulateViewport(400, 300), chromedp.SendKeys(chromedp.CSS("[name=q]"), "tenant-*"+kb.Enter))
		b.await(t, "`[${[...document.querySelectorAll('#keysets tbody th')].map((th) => th.innerText)}]`", "[tenant-2,tenant-10]")
		b.awaitRefresh(t)
		b.await(t, "[document.activeElement.value, scrollY > 0, location.search].join()", "tenant-*,true,?q=tenant-*")
		b.checkLayout(t, "filtered")
	})
	step("audit search", func(t *testing.T) {
		object, err := app.Keyset("orders").Encrypt(t.Context(), []byte("order"), nil)
		must(t, err)
		c.StopNode(4) // so that the other three serve every read
		today := time.Now().UTC().Format(time.DateOnly)
		for range maxRows + 2 {
			_, err := app.Keyset("orders").Decrypt(t.Context(), object, nil)
			must(t, err)
		}
		must(t, c.StartNode(4))
		must(t, c.AwaitNode(t.Context(), 4))
		b.open(t, "audit?keyset=rder&op=decrypt&since="+today+"&until="+time.Now().UTC().Format(time.DateOnly))
		b.sees(t, "#scope", "only the log of n1")
		b.await(t, rows, fmt.Sprint(maxRows, " rows"))
		b.checkLayout(t, "audit-step")
		out := searchAll(t, "--op decrypt")
		readsAt := func(node string) int { return strings.Count(out, "  "+node+"  ") }
		if got := min(readsAt("n1"), readsAt("n2"), readsAt("n3")); got < maxRows+2 { // a request that names n4 is repeated
			t.Errorf("got %d reads at some node, want at least %d:\n%s", got, maxRows+2, out)
		}
		b.do(t, chromedp.Click(chromedp.CSS("#reach a")))
		b.sees(t, "#reach", "Searched the rest of the period")
		b.awaitRefresh(t)
		b.await(t, "'just ' + "+rows, fmt.Sprintf("just %d rows", readsAt("n1")-maxRows))
		b.checkLayout(t, "audit-rest")
		b.open(t, "audit?client=nobody")
		b.sees(t, "#entries", "Other nodes may have matches")
		b.checkLayout(t, "audit-empty")
	})
	step("keyset disabled by one member after another", func(t *testing.T) {
		b.open(t, "?q=tenant")
		const row = "[...document.querySelectorAll('#keysets tbody tr:first-child :is(a, .wide small:first-of-type, td[data-label] .badge)')].map((e) => e.innerText).join('|')"
		for i, want := range []struct{ headline, row string }{
			{"Degraded", "tenant-10|disabled on n2|work|work"},
			{"Writes fail for 1 disabled keyset", "tenant-10|disabled on n2, n3|work|fail"},
			{"Reads and writes fail for 1 disabled keyset", "tenant-10|disabled on n2, n3, n4|fail|fail"},
		} {
			c.run(t, i+2, "keyset disable tenant-10")
			b.await(t, row, want.row)
			b.sees(t, "h1", want.headline)
			b.await(t, "document.title", want.headline)
			b.checkLayout(t, fmt.Sprint("disabled-", i+1))
		}
	})
	step("refusals", func(t *testing.T) {
		c.run(t, 1, "keyset disable tenant-10")
		if _, err := app.Keyset("tenant-10").Encrypt(t.Context(), []byte("order"), nil); err == nil {
			t.Fatal("a disabled keyset encrypts")
		}
		b.open(t, "audit?result=refused")
		b.sees(t, "#entries tbody", "tenant-10")
		if out := searchAll(t, "--refused"); !strings.Contains(out, "tenant-10") || strings.Contains(out, "orders") {
			t.Errorf("got %s, want only the refusals under tenant-10", out)
		}
		b.checkLayout(t, "audit-refused")
	})
	step("right to create", func(t *testing.T) {
		c.run(t, 1, "client grant billing 'tenant-*=create'")
		b.open(t, "clients?q=bill")
		b.sees(t, "#rights tbody", "create")
		b.checkLayout(t, "create")
	})
	step("keyset without a quorum", func(t *testing.T) {
		b.open(t, "keyset?name=tenant-2")
		for node := 2; node <= 4; node++ {
			c.StopNode(node)
		}
		b.sees(t, "#availability", "no quorum")
		b.sees(t, "#tasks", "node n4 failed check")
		b.checkLayout(t, "no-quorum")
	})
}
