//go:build system && unix && integration

package agent

import (
	"encoding/base64"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/tae/tae/internal/cli/exit"
	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/internal/testing/e2e"
	"github.com/tae/tae/internal/testing/sqltest"
	"github.com/tae/tae/internal/testing/testtier"
	"github.com/tae/tae/internal/testing/vaulttest"
)

// The commands of docs/migration.md run as written, there and back, while an application reads and writes.
func TestIntegrationLeavingGuide(t *testing.T) {
	testtier.Program(t, "sops")
	testtier.Program(t, "jq")
	t.Parallel()
	s := newLeavingSite(t)
	s.prepare()

	phases := s.blocks("### Move the replicas")
	s.restartAgents(phases[0])
	s.restartAgents(phases[1])
	conversions := s.convert()

	proof := s.blocks("### Know when Vault can go")
	s.follow(proof[0], exit.OK, exit.OK)
	s.restartAgents(proof[1])
	s.vault.Stop()
	s.app.awaitRounds()
	s.readEverything()

	s.vault.Restart(t)
	s.restartAgents(phases[1])
	s.restartAgents(phases[0])
	s.returnToVault(conversions)
	for node := range s.Nodes {
		s.StopNode(node)
	}
	s.app.awaitRounds()
	s.readEverything()

	s.app.stop()
	t.Logf("%d commands of the guide; %d requests, of which %d failed and %d returned a wrong value", s.commands, s.app.requests.Load(), s.app.failed.Load(), s.app.wrong.Load())
}

// A leavingSite is what docs/migration.md starts from: an installed cluster, and an application that uses Vault.
type leavingSite struct {
	*e2e.OrdersSite
	vault     *vaulttest.Durable
	app       *leavingApp
	addresses [2]string // of the replicas' agents
	stopAgent [2]func()
	exports   string // the guide's line that sets Vault's variables
	commands  int
}

func newLeavingSite(t *testing.T) *leavingSite {
	s := &leavingSite{OrdersSite: e2e.NewOrdersSite(t), vault: vaulttest.StartDurable(t), stopAgent: [2]func(){func() {}, func() {}}}
	s.addresses = [2]string{s.Localize("", "127.0.0.1:8200"), vaulttest.FreeAddress(t)}
	url := sqltest.StartPostgres(t).URL
	s.Env = append(s.Env, "DATABASE_URL="+url)
	s.Replace = append(s.Replace, "https://vault.example.com:8200", s.vault.URL, "/srv/shop", s.Home("files"), "/run/vault", s.Home("vault"), "/run/shop", s.Home("shop"))

	s.vault.Post(t, "transit/keys/orders", `{}`)
	s.vault.Post(t, "transit/keys/orders/rotate", "") // so that tae's version is a lower one
	s.vault.Post(t, "transit/keys/cards", `{"derived":true}`)
	s.app = startLeavingApp(t, s.vault.Server, url, filepath.Join(s.Home("files"), "config.yaml"))
	s.Shell("migrator", "echo 'password: swordfish' > secrets.yaml; VAULT_TOKEN="+s.vault.Token+
		" sops --encrypt --hc-vault-transit https://vault.example.com:8200/v1/transit/keys/orders secrets.yaml > /srv/shop/secrets.enc.yaml")
	value := s.vault.Post(t, "transit/encrypt/orders", `{"plaintext":"aGk="}`).Ciphertext
	s.Save("migrator", "secret.json", fmt.Sprintf(`{"kind":"Secret","data":{"app.yaml":%q}}`, base64.StdEncoding.EncodeToString([]byte("key: "+value+"\n"))))
	return s
}

func (s *leavingSite) blocks(heading string) []e2e.PageBlock {
	return e2e.PageBlocks(s.T, "migration.md", heading)
}

func commandsOf(block e2e.PageBlock) []string {
	return strings.Split(strings.TrimSpace(regexp.MustCompile(` \\\n *`).ReplaceAllString(block.Text, " ")), "\n")
}

// follow runs the commands of a block, which must have these exit codes, and together print what the page shows.
func (s *leavingSite) follow(block e2e.PageBlock, codes ...int) {
	s.Helper()
	commands := commandsOf(block)
	if len(commands) != len(codes) {
		s.Fatalf("got %d commands, want %d:\n%s", len(commands), len(codes), block.Text)
	}
	var printed string
	for i, command := range commands {
		printed += s.run(command, codes[i])
	}
	s.requireShown(block, printed)
}

func (s *leavingSite) requireShown(block e2e.PageBlock, printed string) {
	s.Helper()
	for line := range strings.Lines(block.Output) {
		if !e2e.ShownLine(line).MatchString(printed) {
			s.Errorf("%sdoes not print\n%sbut\n%s", block.Text, line, printed)
		}
	}
}

func (s *leavingSite) run(command string, code int) string {
	s.Helper()
	s.commands++
	cmd := s.Command("migrator", s.exports+command)
	out, err := cmd.CombinedOutput()
	s.Logf("$ %s\n%.1000s", command, out)
	if cmd.ProcessState.ExitCode() != code {
		s.Fatalf("got %v, want exit code %d", err, code)
	}
	return string(out)
}

func (s *leavingSite) prepare() {
	blocks := s.blocks("### Prepare")
	s.follow(blocks[0], exit.Partial, exit.Partial)

	s.Shell("n1", "tae-node keyset create cards --threshold 2 --no-wait --dir node")
	s.AwaitKeyset("n2", func(k admin.KeysetInfo) bool { return k.Name == "cards" })
	s.Shell("n2", "tae-node keyset accept cards --from n1 --dir node")
	for _, node := range s.Members() {
		s.AwaitKeyset(node, func(k admin.KeysetInfo) bool { return k.Name == "cards" && k.Serving })
	}
	s.Shell("migrator", "cp ../n?/n?.pub .")
	s.follow(blocks[1], exit.OK)
	s.approve(blocks[2])

	s.vault.Post(s.T, "sys/policies/acl/tae", fmt.Sprintf(`{"policy":%q}`, blocks[3].Text))
	s.vault.Post(s.T, "auth/token/create", `{"id":"narrow","policies":["tae"],"no_default_policy":true}`)
	s.Save("vault", "token", "narrow")
}

// approve returns once a change of rights is in force on all nodes.
func (s *leavingSite) approve(change e2e.PageBlock) {
	s.Follow(change)
	for _, node := range s.Members() {
		s.Await(node, "tae-node access export --dir node | grep -qx \"$(grep '^serial:' access.yaml)\"")
	}
}

// restartAgents gives one replica after the other an agent that runs the command of a block.
func (s *leavingSite) restartAgents(block e2e.PageBlock) {
	for i, address := range s.addresses {
		s.app.move(i, func() vaulttest.Server {
			s.stopAgent[i]()
			s.commands++
			own := strings.NewReplacer("127.0.0.1:8200", address, "127.0.0.1:9771", vaulttest.FreeAddress(s.T), "/run/shop/token", fmt.Sprint("/run/shop/token", i), " &", " 2>log")
			cmd := s.Command("shop", "exec env "+own.Replace(commandsOf(block)[0])+fmt.Sprint(i))
			e2e.OrFatal(s.T, cmd.Start())
			s.stopAgent[i] = func() {
				_ = cmd.Process.Signal(syscall.SIGTERM) // it may have been stopped before
				_ = cmd.Wait()
				http.DefaultClient.CloseIdleConnections()
			}
			s.Cleanup(s.stopAgent[i])

			s.Await("shop", "curl -sf http://"+address+"/v1/sys/health")
			if block.Output != "" {
				s.Await("shop", fmt.Sprintf(`test $(grep -c 'Vault has the key' log%d) = 2`, i))
				s.requireShown(block, s.Read(filepath.Join(s.Home("shop"), fmt.Sprint("log", i))))
			}
			return vaulttest.Server{URL: "http://" + address, Token: s.Read(filepath.Join(s.Home("shop"), fmt.Sprint("token", i)))}
		})
	}
}

// convert returns the commands that have converted values.
func (s *leavingSite) convert() (conversions []string) {
	blocks := s.blocks("### Convert the old values")
	s.commands++
	s.exports = blocks[0].Text
	s.follow(blocks[1], exit.OK)

	for _, block := range blocks[2:] {
		for _, command := range commandsOf(block) {
			code := exit.OK
			if strings.Contains(command, "--table history") && strings.Contains(command, "--keyset cards") { // the other key's values fail
				code = exit.Partial
			}
			s.run(strings.ReplaceAll(command, "/run/shop/token", "/run/shop/token0"), code)
			if strings.Contains(command, "migrate transit") {
				conversions = append(conversions, command)
			}
		}
		s.app.awaitRounds()
	}
	s.requireNothingLeft(conversions)
	s.run(`jq -r '.data["app.yaml"]' converted.json | base64 -d | cmp - app.yaml`, exit.OK)
	return conversions
}

func (s *leavingSite) requireNothingLeft(commands []string) {
	for _, command := range commands {
		if out := s.run(command, exit.OK); !e2e.ShownLine("0 migrated, ... 0 failed...").MatchString(out) {
			s.Errorf("got %s, want nothing left to convert", out)
		}
	}
}

func (s *leavingSite) returnToVault(conversions []string) {
	blocks := s.blocks("### Return to Vault")
	s.approve(blocks[0])
	var reversed []string
	for _, command := range conversions {
		reversed = append(reversed, command+" --reverse")
	}
	if example := commandsOf(blocks[1])[0]; !slices.Contains(reversed, example) {
		s.Errorf("got the example %s, want one of %q", example, reversed)
	}
	if out, err := s.Command("migrator", blocks[2].Text).CombinedOutput(); err == nil {
		s.Errorf("the check passes before the return:\n%s", out)
	}

	for _, command := range reversed {
		if out := s.run(command, exit.OK); strings.Contains(out, "go under Vault's key") {
			s.Errorf("got %s, want no warning for equal names", out)
		}
	}
	mistaken := "tae-client migrate transit --vault-key-name orders --keyset cards --mixed --reverse --dry-run app.yaml"
	if out := s.run(mistaken, exit.OK); !strings.Contains(out, "keyset cards go under Vault's key orders") {
		s.Errorf("got %s, want a warning of the different names", out)
	}
	s.requireNothingLeft(reversed)
	s.run("sed -i 's|http://127.0.0.1:8200|https://vault.example.com:8200|' /srv/shop/secrets.enc.yaml", exit.OK)
	s.follow(blocks[2], exit.OK, exit.OK, exit.OK)

	for i := range s.addresses {
		s.app.move(i, func() vaulttest.Server {
			s.stopAgent[i]()
			return s.vault.Server
		})
	}
}

func (s *leavingSite) readEverything() {
	s.app.readAll()
	if got := s.Shell("migrator", "VAULT_TOKEN="+s.app.replicas[0].server.Token+" sops --decrypt /srv/shop/secrets.enc.yaml"); got != "password: swordfish\n" {
		s.Errorf("sops returns %q", got)
	}
	if text, err := os.ReadFile(s.app.config); err != nil || !strings.HasSuffix(string(text), "hunter2]   # keep\r\n") {
		s.Errorf("got %q, %v; want the rest of the file unchanged", text, err)
	}
}
