//go:build system

package operations

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/cli/doctor"
	"github.com/tae/tae/internal/cluster/keystate"
	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/internal/testing/e2e"
)

// A standing is what one operator has made of a keyset.
type standing string

const (
	isActive   standing = "active"
	isDisabled standing = "disabled"
	isAwaiting standing = "awaiting" // its deletion
	isHeld     standing = "held"
	isDeleted  standing = "deleted"
)

// bulkCommands run in this order, each on n1 and then on n4. Only n1 proposes new epochs, and only n4
// lacks auto_accept.
var bulkCommands = []string{
	"keyset serve --all",
	"keyset acknowledge --all --yes",
	"keyset resume --all",
	"keyset repair --all",
	"keyset destroy tenant-* --before 2 --after 1h",
	"keyset rotate tenant-* --no-wait",
	"keyset accept --all",
}

// A stateRow is a keyset with a retired epoch, which has a standing on the first nodes and is active
// on the others.
type stateRow struct {
	standing standing
	nodes    int
	client   string // its state for a client
	advice   string // a part of what doctor on n4 warns of, or "" if it does not
	// onFirst and onLast have a letter for each of bulkCommands on n1 and on n4: + if it is done for
	// the keyset, ! if it is reported as failed or skipped, and . if it is left out.
	onFirst, onLast string
	pass            string // likewise for tae-client rotate --stores, which comes last
}

func (r stateRow) name() string { return fmt.Sprintf("tenant-%s-%d", r.standing, r.nodes) }

const (
	lateAdvice   = "have disabled or deleted it, but this node still serves it"
	orderAdvice  = "other members have ordered its deletion for"
	missedAdvice = "delete it here too"
)

var stateRows = []stateRow{
	{isActive, 4, "active", "", ".+++!+", ".+++!+", "+"}, // no pass has preceded the destruction
	{isDisabled, 1, "active", "", ".+++!+", ".+++!+", "+"},
	{isDisabled, 2, "active", lateAdvice, ".+++!+", ".+++!+", "!"},
	{isDisabled, 3, "disabled", lateAdvice, ".+++!+", ".+++!+", "."},
	{isDisabled, 4, "disabled", "disabled on this node", ".+++!+", ".+++!+", "."},
	{isAwaiting, 1, "active", "", ".+++.+", ".+++!+", "+"},
	{isAwaiting, 2, "active", orderAdvice, ".+++.+", ".+++!+", "!"},
	{isAwaiting, 3, "disabled", orderAdvice, ".+++.+", ".+++!+", "."},
	{isAwaiting, 4, "disabled", "", ".+++.+", ".+++.+", "."},
	{isHeld, 1, "active", "", ".+++!+", ".+++!+", "+"},
	{isHeld, 2, "active", lateAdvice, ".+++!+", ".+++!+", "!"},
	{isHeld, 3, "disabled", lateAdvice, ".+++!+", ".+++!+", "."},
	{isHeld, 4, "disabled", "used by client dev", ".+++!+", ".+++!+", "."},
	{isDeleted, 1, "active", "deleted only on n1", "......", ".+++!.", "+"},
	{isDeleted, 2, "deleted", missedAdvice, "......", ".++...", "."},
	{isDeleted, 3, "deleted", missedAdvice, "......", ".++...", "."},
	{isDeleted, 4, "erased", "", "......", "......", "."},
}

// undeletedRows is the number of rows that n1 has not deleted, and that can therefore get a new epoch.
const undeletedRows = 13

// One cluster of 2 of 4 with full checks has a keyset in every state. TestIntegrationErasureIsNoOutage
// crosses the states with the agent's probes and with the alerts, also beside faulty nodes.
func TestEveryStateInBulk(t *testing.T) {
	t.Parallel()
	s := newStateSite(t)
	s.checkProbes()
	before := s.standings()
	got := map[string][2]string{}
	for _, line := range bulkCommands {
		for i, node := range []int{1, 4} {
			proposes, accepts := strings.HasPrefix(line, "keyset rotate"), strings.HasPrefix(line, "keyset accept")
			if proposes && node == 4 || accepts && node == 1 {
				continue
			}
			if accepts {
				s.awaitKeysets(s.dirs[3], undeletedRows, 3, keystate.Proposed)
			}
			outcomes := s.bulk(node, line)
			for _, r := range stateRows {
				cells := got[r.name()]
				cells[i] += outcomes(r.name())
				got[r.name()] = cells
			}
		}
		if after := s.standings(); !maps.Equal(after, before) {
			t.Fatalf("%s has changed the standings from %v to %v", line, before, after)
		}
	}
	for _, r := range stateRows {
		if want := [2]string{r.onFirst, r.onLast}; got[r.name()] != want {
			t.Errorf("%s: got %q, want %q", r.name(), got[r.name()], want)
		}
	}
	s.awaitEpoch(3, undeletedRows)
	printed, notes, _ := s.node(s.dirs[3], "keyset rotate tenant-deleted-[23] --no-wait")
	if printed != "" || !strings.Contains(notes, "left out tenant-deleted-2, tenant-deleted-3") {
		t.Errorf("got %s%s, want no proposal of n4 for what t members have deleted", printed, notes)
	}
	s.checkPass()
}

type stateSite struct {
	*testing.T
	dirs, ops    []string
	config, list string // the client's, and the names of all rows
	files        string // a store with an object of each row
}

func newStateSite(t *testing.T) stateSite {
	c := e2e.StartRequiring(t, true)
	s := stateSite{T: t, dirs: c.NodeDirs(), config: c.ClientConfig(), list: filepath.Join(t.TempDir(), "names"), files: t.TempDir()}
	e2e.AllowTenants(t, "dev", s.dirs...)
	for _, dir := range s.dirs {
		_, _, err := s.node(dir, "client grant dev tenant-*=create,encrypt,decrypt,rotate")
		e2e.OrFatal(t, err)
	}
	settings := filepath.Join(s.dirs[3], "node.yaml")
	text, err := os.ReadFile(settings)
	e2e.OrFatal(t, err)
	e2e.OrFatal(t, os.WriteFile(settings, bytes.Replace(text, []byte("auto_accept: true"), []byte("auto_accept: false"), 1), 0o600))
	for node := 1; node <= 4; node++ {
		addr, err := e2e.EnableOps(t, c, node)
		e2e.OrFatal(t, err)
		s.ops = append(s.ops, addr)
	}
	app, err := client.Open(t.Context(), client.WithConfigFile(s.config))
	e2e.OrFatal(t, err)
	defer app.Close()
	var names []string
	var creations errgroup.Group
	for _, r := range stateRows {
		names = append(names, r.name())
		creations.Go(func() error {
			for {
				if _, err := app.CreateKeyset(t.Context(), r.name()); !client.Retryable(err) {
					return err
				}
			}
		})
	}
	e2e.OrFatal(t, creations.Wait())
	e2e.OrFatal(t, os.WriteFile(s.list, []byte(strings.Join(names, "\n")), 0o600))
	s.awaitEpoch(1, len(stateRows))
	for _, name := range names {
		object, err := app.Keyset(name).Encrypt(t.Context(), []byte(name), nil)
		e2e.OrFatal(t, err)
		e2e.OrFatal(t, os.WriteFile(filepath.Join(s.files, name+".tae"), object, 0o600))
	}
	_, _, err = s.node(s.dirs[0], "keyset rotate tenant-* --no-wait")
	e2e.OrFatal(t, err)
	s.awaitKeysets(s.dirs[3], len(stateRows), 2, keystate.Proposed)
	_, _, err = s.node(s.dirs[3], "keyset accept --all")
	e2e.OrFatal(t, err)
	s.awaitEpoch(2, len(stateRows))
	for _, r := range stateRows {
		for _, dir := range s.dirs[:r.nodes] {
			e2e.OrFatal(t, s.order(dir, r))
		}
		// An application that creates its keyset before each use, and gives up if that fails.
		if r.standing != isHeld {
			continue
		}
		if k, err := app.CreateKeyset(t.Context(), r.name()); err == nil {
			_, _ = k.Encrypt(t.Context(), nil, nil) // a refusal is a use too
		}
	}
	t.Log("all orders are given")
	s.await(func() error {
		standings := s.standings()
		for _, r := range stateRows {
			for _, dir := range s.dirs[:r.nodes] {
				if got := standings[[2]string{dir, r.name()}]; got != r.standing {
					_ = s.order(dir, r) // the node then asks the others at once; a hold makes it fail
					return fmt.Errorf("%s is %s in %s", r.name(), got, dir)
				}
			}
		}
		return nil
	})
	return s
}

func (s stateSite) await(check func() error) {
	s.Helper()
	last := ""
	(&e2e.Site{T: s.T}).Await("the cluster", func() bool {
		err := check()
		if err != nil && err.Error() != last {
			last = err.Error()
			s.Log(last)
		}
		return err == nil
	})
}

func (s stateSite) run(program string, args ...string) (stdout, stderr string, err error) {
	var out, notes strings.Builder
	cmd := exec.CommandContext(s.Context(), filepath.Join(e2e.Bin, program), args...)
	cmd.Stdout, cmd.Stderr = &out, &notes
	if err = cmd.Run(); err != nil {
		err = fmt.Errorf("%s: %w\n%s%s", args, err, &out, &notes)
	}
	return out.String(), notes.String(), err
}

func (s stateSite) client(line string) (stdout, stderr string, err error) {
	return s.run("tae-client", append(strings.Fields(line), "--config", s.config)...)
}

func (s stateSite) node(dir, line string) (stdout, stderr string, err error) {
	return s.run("tae-node", append(strings.Fields(line), "--dir", dir)...)
}

func (s stateSite) order(dir string, r stateRow) (err error) {
	switch r.standing {
	case isDisabled:
		_, _, err = s.node(dir, "keyset disable "+r.name())
	case isAwaiting, isHeld:
		_, err = admin.DeleteKeyset(s.Context(), dir, r.name(), admin.Erasure{After: time.Hour, KeepHold: true})
	case isDeleted:
		_, err = admin.DeleteKeyset(s.Context(), dir, r.name(), admin.Erasure{Now: true})
	}
	return err
}

// awaitEpoch waits until an epoch is active for so many rows on all nodes.
func (s stateSite) awaitEpoch(epoch uint16, rows int) {
	for _, dir := range s.dirs {
		s.awaitKeysets(dir, rows, epoch, keystate.Active)
	}
	s.Logf("epoch %d is active", epoch)
}

func (s stateSite) awaitKeysets(dir string, rows int, epoch uint16, kind keystate.State) {
	(&e2e.Site{T: s.T}).AwaitKeysets(dir, rows, func(k admin.KeysetInfo) bool {
		return k.Name != "default" && k.Epoch == epoch && k.Kind == kind
	})
}

// standings returns them by node directory and keyset.
func (s stateSite) standings() map[[2]string]standing {
	standings := map[[2]string]standing{}
	for _, dir := range s.dirs {
		status, err := admin.Status(s.Context(), dir)
		e2e.OrFatal(s.T, err)
		for _, k := range status.Keysets {
			key := [2]string{dir, k.Name}
			switch {
			case k.Deleted:
				standings[key] = isDeleted
			case k.Kind != keystate.Active:
			case k.Deletion != nil && k.Deletion.State == admin.DestructionHeld:
				standings[key] = isHeld
			case k.Deletion != nil:
				standings[key] = isAwaiting
			case k.Disabled:
				standings[key] = isDisabled
			default:
				standings[key] = isActive
			}
		}
	}
	return standings
}

func (s stateSite) checkProbes() {
	for _, addr := range s.ops {
		s.await(func() error { // once the node has heard from the others
			response, err := http.Get("http://" + addr + "/readyz")
			if err != nil {
				return err
			}
			defer response.Body.Close()
			if response.StatusCode != http.StatusOK {
				return fmt.Errorf("%s: %s", addr, response.Status)
			}
			return nil
		})
	}
	s.await(func() error { _, _, err := s.client("status"); return err })
	s.await(func() error {
		states, _, err := s.client("keyset state --names " + s.list)
		for _, r := range stateRows {
			if err == nil && !regexp.MustCompile(r.name()+` +`+r.client).MatchString(states) {
				err = fmt.Errorf("%s is not %s:\n%s", r.name(), r.client, states)
			}
		}
		return err
	})
	if _, _, err := s.client("doctor"); err != nil {
		s.Error(err)
	}
	s.await(s.checkAdvice)
}

func (s stateSite) checkAdvice() error {
	printed, _, _ := s.node(s.dirs[3], "doctor --json")
	var report doctor.JSONReport
	if err := json.Unmarshal([]byte(printed), &report); err != nil {
		return err
	}
	var wrong []error
	for _, r := range stateRows {
		advice := ""
		for _, f := range report.Findings {
			aboutService := strings.HasPrefix(f.Check, "keyset ") || f.Check == "quorum" || f.Check == "full checks"
			if f.Level != doctor.OK && aboutService && strings.Contains(f.Check+f.Text, r.name()) {
				advice += fmt.Sprintln(f.Text, f.Remedy, f.Remedies)
			}
		}
		if !strings.Contains(advice, r.advice) || r.advice == "" && advice != "" || strings.Contains(advice, "repair") {
			wrong = append(wrong, fmt.Errorf("%s: doctor says %q, want %q", r.name(), advice, r.advice))
		}
	}
	return errors.Join(wrong...)
}

// bulk runs a command on a node, and returns a function that gives each keyset's letter.
func (s stateSite) bulk(node int, line string) (outcome func(keyset string) string) {
	printed, notes, _ := s.node(s.dirs[node-1], line+" --json")
	s.Logf("n%d: %s\n%s", node, line, notes)
	_, failures, _ := strings.Cut("\n"+notes, "\ntae-node: ")
	return func(keyset string) string {
		switch {
		case strings.Contains(failures, "keyset "+keyset+":"):
			return "!"
		case strings.Contains(printed, strconv.Quote(keyset)):
			return "+"
		}
		return "."
	}
}

// checkPass makes a pass over all rows. It comes last, since its requests hold deletions.
func (s stateSite) checkPass() {
	objects := func() map[string]string {
		contents := map[string]string{}
		for _, r := range stateRows {
			content, err := os.ReadFile(filepath.Join(s.files, r.name()+".tae"))
			e2e.OrFatal(s.T, err)
			contents[r.name()] = string(content)
		}
		return contents
	}
	inventory := filepath.Join(s.TempDir(), "stores.yaml")
	text := fmt.Sprintf("version: 1\nkeyset: tenant-*\nstores:\n  - {name: files, path: %q, writers: [dev]}\n", s.files)
	e2e.OrFatal(s.T, os.WriteFile(inventory, []byte(text), 0o600))
	before := objects()
	printed, notes, err := s.client("rotate --stores " + inventory)
	s.Logf("the pass: %v\n%s%s", err != nil, printed, notes)
	_, failures, _ := strings.Cut("\n"+notes, "\ntae-client: ")
	after := objects()
	for _, r := range stateRows {
		got := "."
		switch {
		case strings.Contains(failures, r.name()):
			got = "!"
		case after[r.name()] != before[r.name()]:
			got = "+"
		}
		if got != r.pass {
			s.Errorf("%s: the pass gave %q, want %q", r.name(), got, r.pass)
		}
	}
}
