//go:build integration && unix

package console

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	cdpbrowser "github.com/chromedp/cdproto/browser"
	"github.com/chromedp/cdproto/cdp"
	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/cdproto/page"
	"github.com/chromedp/cdproto/runtime"
	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/cluster/storereport"
	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/internal/sdk/inner"
	"github.com/tae/tae/internal/testing/testtier"
)

type browser struct {
	ctx  context.Context
	home string
}

func startBrowser(t *testing.T) *browser {
	options := append(chromedp.DefaultExecAllocatorOptions[:], chromedp.ExecPath(testtier.Program(t, "chromium")),
		chromedp.Flag("no-sandbox", os.Geteuid() == 0), chromedp.StartTimeout(time.Minute),
		chromedp.Flag("host-resolver-rules", "MAP * ~NOTFOUND, EXCLUDE 127.0.0.1"))
	for _, flag := range []string{"disable-gpu", "disable-quic", "disable-background-networking", "disable-component-update", "no-proxy-server"} {
		options = append(options, chromedp.Flag(flag, true))
	}
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Minute)
	t.Cleanup(cancel)
	ctx, cancel = chromedp.NewExecAllocator(ctx, options...)
	t.Cleanup(cancel)
	ctx, cancel = chromedp.NewContext(ctx)
	t.Cleanup(cancel)
	b := &browser{ctx: ctx}
	clipboard := &cdpbrowser.PermissionDescriptor{Name: "clipboard-read"}
	b.do(t, command(emulation.SetFocusEmulationEnabled, emulation.SetFocusEmulationEnabledParams{Enabled: true}),
		command(cdpbrowser.SetPermission, cdpbrowser.SetPermissionParams{Permission: clipboard, Setting: cdpbrowser.PermissionSettingGranted}),
		command(page.AddScriptToEvaluateOnNewDocument, page.AddScriptToEvaluateOnNewDocumentParams{Source: fastTimers}))
	return b
}

// fastTimers shortens the pause between refreshes, two of which pass before a change shows.
const fastTimers = `{ const after = setTimeout; window.setTimeout = (f, ms) => after(f, ms / 8); }`

// An action has no result.
type action = chromedp.Action[chromedp.Void]

// command sends a command of the DevTools protocol to the page, and discards the result.
func command[P, R any](c cdp.Command[P, R], params P) action {
	return chromedp.Func(func(ctx context.Context, target *chromedp.Target) error {
		_, err := cdp.Call(ctx, target, c, params)
		return err
	})
}

func (b *browser) do(t *testing.T, actions ...action) {
	t.Helper()
	must(t, chromedp.Do(b.ctx, actions...))
}

func resultOf[T any](t *testing.T, b *browser, a chromedp.Action[T]) T {
	t.Helper()
	result, err := chromedp.Run(b.ctx, a)
	must(t, err)
	return result
}

func (b *browser) signIn(t *testing.T, address string) {
	b.do(t, chromedp.Navigate(address))
	b.home = resultOf(t, b, chromedp.Location())
	if strings.Contains(b.home, "token") {
		t.Fatal("the token stays in the address bar")
	}
}

func (b *browser) open(t *testing.T, path string) { b.do(t, chromedp.Navigate(b.home+path)) }

// await repeats the actions and a script until its result contains want. It never reloads the page.
func (b *browser) await(t *testing.T, script, want string, before ...action) (got string) {
	t.Helper()
	eventually(t, func() error {
		err := chromedp.Do(b.ctx, before...)
		if err != nil {
			return err
		}
		got, err = chromedp.Run(b.ctx, chromedp.Evaluate[string](script, func(p *runtime.EvaluateParams) { p.AwaitPromise = new(true) }))
		if err == nil && !strings.Contains(got, want) {
			err = fmt.Errorf("%s: %q lacks %q", script, got, want)
		}
		return err
	})
	return got
}

func (b *browser) sees(t *testing.T, selector, want string) {
	t.Helper()
	b.await(t, fmt.Sprintf("document.querySelector(%q).textContent", selector), want)
}

// runCopied copies a command by keyboard, and runs the clipboard in a shell.
func (b *browser) runCopied(t *testing.T, part string) {
	t.Helper()
	shell(t, b.copied(t, part))
}

func (b *browser) copied(t *testing.T, part string) string {
	t.Helper()
	// A refresh may move the command between focus and key press, so both are repeated.
	focus := chromedp.Evaluate[chromedp.Void](fmt.Sprintf(`document.querySelector('button[aria-label*=%q]').focus()`, part))
	return b.await(t, "navigator.clipboard.readText()", part, focus, chromedp.KeyEvent(kb.Enter))
}

// checkLayout requires the page to fit its window, and saves it in TEST_TAE_SCREENSHOTS, if set.
func (b *browser) checkLayout(t *testing.T, name string) {
	for _, view := range []struct {
		scheme string
		width  int64
	}{{"light", 400}, {"dark", 1180}, {"light", 1180}} {
		media := emulation.SetEmulatedMediaParams{Features: []*emulation.MediaFeature{{Name: "prefers-color-scheme", Value: view.scheme}}}
		b.do(t, chromedp.EmulateViewport(view.width, 500), command(emulation.SetEmulatedMedia, media))
		overflow := resultOf(t, b, chromedp.Evaluate[int]("document.documentElement.scrollWidth - innerWidth"))
		if overflow > 0 {
			t.Errorf("%s exceeds %d px by %d", name, view.width, overflow)
		}
		if dir := os.Getenv("TEST_TAE_SCREENSHOTS"); dir != "" {
			png := resultOf(t, b, chromedp.FullScreenshot(100))
			must(t, os.WriteFile(filepath.Join(dir, fmt.Sprintf("%s-%s-%d.png", name, view.scheme, view.width)), png, 0o644))
		}
	}
}

func TestIntegrationConsole(t *testing.T) {
	testtier.Costly(t)
	c := startCluster(t, 4)
	c.run(t, 2, "keyset create orders --threshold 2 --no-wait")
	c.run(t, 2, "keyset create payments --threshold 3 --suite tae3 --no-wait")
	c.awaitEpochs(t, 2)
	app, err := client.Open(t.Context(), client.WithConfigFile(c.ClientConfig()))
	must(t, err)
	defer app.Close()
	forgotten, err := app.Keyset("orders").Encrypt(t.Context(), []byte("order"), nil)
	must(t, err)
	must(t, os.WriteFile(filepath.Join(c.BackupDir(1), "shipped"), fmt.Append(nil, time.Now().Unix()), 0o600))
	_, err = admin.CheckBackup(t.Context(), c.NodeDirs()[0])
	must(t, err)
	address, stop := startConsole(t, "console", "--dir", c.NodeDirs()[0])
	b := startBrowser(t)
	b.signIn(t, address)
	b.sees(t, "h1", "Healthy")
	b.sees(t, "#keysets", "writes tolerate 1 failure")
	b.checkLayout(t, "healthy")
	step := func(name string, f func(*testing.T)) {
		if !t.Run(name, f) {
			t.FailNow()
		}
	}

	step("backups fail", func(t *testing.T) {
		b.sees(t, "#nodes", "slow checks: the audit log's hash chain")
		dir := c.BackupDir(1)
		must(t, os.Rename(dir, dir+".away"))
		must(t, os.WriteFile(dir, nil, 0o600))
		_, _ = admin.CheckBackup(t.Context(), c.NodeDirs()[0]) // the page must show the fault
		b.sees(t, "#tasks", "backup failed check")
		b.sees(t, "h1", "Degraded")
		must(t, os.Remove(dir))
		must(t, os.Rename(dir+".away", dir))
		_, err := admin.CheckBackup(t.Context(), c.NodeDirs()[0])
		must(t, err)
		b.sees(t, "h1", "Healthy")
	})
	step("node stops", func(t *testing.T) {
		b.do(t, chromedp.SendKeys(chromedp.CSS("input"), "half-typed"))
		c.StopNode(1)
		b.sees(t, "h1", "Node not responding")
		b.sees(t, "main", "It last responded")
		b.await(t, "document.activeElement.value", "half-typed")
		b.checkLayout(t, "stopped")
	})
	step("proposal", func(t *testing.T) {
		file := filepath.Join(c.NodeDirs()[0], "node.yaml")
		text, err := os.ReadFile(file)
		must(t, err)
		must(t, os.WriteFile(file, []byte(strings.Replace(string(text), "auto_accept: true", "auto_accept: false", 1)), 0o600))
		must(t, c.StartNode(1))
		must(t, c.AwaitNode(t.Context(), 1))
		c.run(t, 1, "client grant billing orders=encrypt,decrypt payments=encrypt")
		c.run(t, 1, "client grant support 'tenant-*=decrypt' --for 3h")
		c.run(t, 2, "keyset rotate orders --no-wait")
		b.open(t, "")
		b.sees(t, "#tasks", "proposed by n2")
		b.checkLayout(t, "overview")
		b.runCopied(t, "keyset accept orders")
		b.runCopied(t, "client grant support")
		b.sees(t, "#tasks", "n2, n3, n4 give it other rights")
		for node := 2; node <= 4; node++ {
			c.run(t, node, "client grant billing orders=encrypt,decrypt payments=encrypt")
		}
		b.sees(t, "#tasks", "No approvals, holds, expiring grants")
		b.open(t, "keyset?name=orders")
		b.sees(t, "#epochs", "Epoch 2 active")
	})
	sendReport := func(t *testing.T) {
		report := storereport.Report{Epoch: 2, Duration: time.Second, Stores: []storereport.Store{
			{Name: "orders-db", Verdict: storereport.Clean, Current: 48210}, {Name: markup, Verdict: storereport.LeftBehind, LeftBehind: 1}}}
		eventually(t, func() error {
			return inner.Of(app).WithMembers(t.Context(), "orders", 0, func(g inner.Group) error {
				req, err := report.Request(g.Certificate().Keyset)
				must(t, err)
				_, err = g.Call(t.Context(), 1, req)
				return err
			})
		})
	}
	step("markup in a store's name", func(t *testing.T) {
		c.awaitEpochs(t, 3)
		sendReport(t)
		b.sees(t, "#stores", markup)
		b.await(t, "String(document.getElementById('injected'))", "null")
	})
	step("held destruction", func(t *testing.T) {
		for node := 4; node > 0; node-- {
			c.run(t, node, "keyset destroy orders --epoch 1 --after 1h --ignore-stores")
		}
		if _, err := app.Keyset("orders").Decrypt(t.Context(), forgotten, nil); err == nil {
			t.Fatal("a closed epoch decrypts")
		}
		sendReport(t) // makes the node review its schedules at once
		b.sees(t, "#epochs", "Destruction held")
		b.checkLayout(t, "keyset")
		b.runCopied(t, "keyset close orders --epoch 1 --undo")
		b.sees(t, "#epochs", "reopened by the operator")
		b.runCopied(t, "keyset destroy orders --after")
		b.sees(t, "#epochs", "Destruction postponed") // the report still has a store left behind
	})
	step("clients and audit", func(t *testing.T) {
		b.open(t, "clients")
		b.sees(t, "#rights", "tenant-*")
		b.checkLayout(t, "clients")
		b.open(t, "audit")
		b.sees(t, "#entries", "payments")
		b.checkLayout(t, "audit")
		b.do(t, chromedp.SendKeys(chromedp.CSS("[name=keyset]"), "orders"+kb.Enter))
		b.await(t, "location.search.slice(0, 22) + document.readyState", "keyset=orderscomplete")
		// Other nodes may have served the reads, and one log gives no all-clear, so the exit code can be 20.
		shell(t, b.copied(t, "*orders*")+" 2>&1 | grep '^searched n1 '")
	})
	step("a peer loses its keysets", func(t *testing.T) {
		c.StopNode(4)
		must(t, os.RemoveAll(filepath.Join(c.NodeDirs()[3], "keysets")))
		must(t, c.StartNode(4))
		b.open(t, "")
		b.sees(t, "#tasks", "This concerns orders, payments")
		b.checkLayout(t, "alike")
	})
	step("one peer stops and one hangs", func(t *testing.T) {
		b.open(t, "")
		c.StopNode(4)
		defer c.freeze(t, 3)()
		b.sees(t, ".lead", "2 of 4 nodes")
		b.sees(t, "h1", "Keysets unavailable")
		b.sees(t, "#keysets", "cannot encrypt: 2 serving, 3 needed")
		b.checkLayout(t, "degraded")
	})
	step("console stops", func(t *testing.T) {
		stop()
		b.sees(t, "#stale:not([hidden])", "Out of date")
		b.sees(t, "h1", "Unknown")
		b.sees(t, "title", "Unknown · n1")
		b.checkLayout(t, "stale")
	})
	step("dev", func(t *testing.T) {
		address, _ := startConsole(t, "dev", "--console", "--dir", t.TempDir())
		b.signIn(t, address)
		b.sees(t, "#keysets", "default")
	})
}
