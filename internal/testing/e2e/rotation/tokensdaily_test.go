//go:build system

package rotation

import (
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/cluster/keystate"
	"github.com/tae/tae/internal/node"
	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/internal/testing/e2e"
	"github.com/tae/tae/protocol"
)

var dailyKeysets = []string{"orders", "orders-eu"}

// A dailySite has the script and the inventory of the guide, and an application that uses the
// storage party's directory.
type dailySite struct {
	e2e.RetireSite
	app     *client.Client
	written int
	stored  []int // the numbers of the objects that were not deleted
}

func newDailySite(t *testing.T) *dailySite {
	s := &dailySite{RetireSite: e2e.NewRetireSite(t, 3, 2)}
	s.Configure("rotation: {period: 5s, keysets: [orders*], destroy_after: 2s, reporters: [dev]}")
	for _, name := range dailyKeysets {
		terms := node.NewKeyset{Name: name, Suite: protocol.SuiteTAE1, Threshold: 2, Modes: []string{"sealed"}}
		k, err := admin.CreateKeyset(t.Context(), s.C.NodeDirs()[0], terms)
		s.Check(err)
		s.Check(e2e.AwaitAll(t.Context(), s.C, k.ID))
	}
	localize := strings.NewReplacer("/data", s.Path("data"), "[shop]", "[dev]")
	for _, block := range e2e.PageBlocks(t, "uae.md", "### Every day") {
		s.Write(block.File, localize.Replace(block.Text))
	}
	script, err := os.ReadFile("../../../../examples/tokens/rotate-archive.sh")
	s.Check(err)
	s.Write("rotate-archive.sh", localize.Replace(string(script)))
	s.Write("ssh.sh", `shift; exec env -u TAE_CONFIG "$@"`)
	s.app, err = client.Open(t.Context(), client.WithConfigFile(s.C.ClientConfig()))
	s.Check(err)
	t.Cleanup(func() { _ = s.app.Close() })
	return s
}

func (s *dailySite) keysetOf(number int) *client.Keyset {
	return s.app.Keyset(dailyKeysets[number%len(dailyKeysets)])
}

func (s *dailySite) put() {
	object, err := s.keysetOf(s.written).Encrypt(s.Context(), fmt.Append(nil, s.written), nil)
	s.Check(err)
	s.Write("new", string(object))
	s.Check(os.Rename(s.Path("new"), s.Path(fmt.Sprint("data/", s.written, ".tae"))))
	s.stored = append(s.stored, s.written)
	s.written++
}

// replaceOne deletes an object from the middle, so that the first ones go through every epoch.
func (s *dailySite) replaceOne() {
	middle := len(s.stored) / 2
	s.Check(os.Remove(s.Path(fmt.Sprint("data/", s.stored[middle], ".tae"))))
	s.stored = slices.Delete(s.stored, middle, middle+1)
	s.put()
}

// day runs the script and returns its exit code. It keeps calling work meanwhile. A shell function
// stands for ssh.
func (s *dailySite) day(work func()) int {
	cmd := exec.CommandContext(s.Context(), "sh", "-c", `ssh() { sh ssh.sh "$@"; }; . "$0"`, s.Path("rotate-archive.sh"))
	cmd.Env = []string{"PATH=" + e2e.Bin + string(os.PathListSeparator) + os.Getenv("PATH"), "HOME=" + s.Dir, "TAE_CONFIG=" + s.C.ClientConfig()}
	cmd.Stderr = s.Output()
	s.Check(cmd.Start())
	ended := make(chan error, 1)
	go func() { ended <- cmd.Wait() }()
	for {
		work()
		select {
		case <-ended:
			return cmd.ProcessState.ExitCode()
		case <-time.After(50 * time.Millisecond):
		}
	}
}

// destroyed reports whether all members have destroyed this many epochs of each keyset.
func (s *dailySite) destroyed(epochs int) bool {
	status, err := admin.Status(s.Context(), s.C.NodeDirs()[0])
	s.Check(err)
	count := 0
	for _, k := range status.Keysets {
		if int(k.Epoch) <= epochs && keystate.Parse(k.State) == keystate.Destroyed {
			count++
		}
	}
	return count == epochs*len(dailyKeysets)
}

// The nodes make and destroy epochs by themselves, and the owner only repeats the guide's script.
func TestDailyTokenScript(t *testing.T) {
	t.Parallel()
	const epochs, objects = 3, 60
	s := newDailySite(t)
	for range objects {
		s.put()
	}
	idle := func() {}
	s.day(idle)
	watcher := s.Client("rotate --stores stores.yaml --watch")
	defer func() {
		if t.Failed() {
			t.Log(watcher.Printed())
		}
	}()
	days := map[int]int{} // by exit code; a day fails if an epoch begins during it
	s.Await("the destruction of three epochs", func() bool {
		days[s.day(s.replaceOne)]++
		return s.destroyed(epochs)
	})
	t.Logf("days by exit code: %v; %d objects were written", days, s.written)
	if days[0] == 0 {
		t.Error("the script never succeeded")
	}
	if strings.Contains(watcher.Printed(), "header list is") {
		t.Error("a pass has read an unfinished list")
	}

	s.day(idle) // an object that was written during the last listing may be in a closed epoch
	list := s.Read("archive.headers")
	s.Write("ssh.sh", "exit 255")
	if code := s.day(idle); code != 1 || s.Read("archive.headers") != list {
		t.Errorf("got exit code %d without a connection, want 1 and the previous list", code)
	}

	for _, number := range s.stored {
		object := []byte(s.Read(fmt.Sprint("data/", number, ".tae")))
		if plain, err := s.keysetOf(number).Decrypt(t.Context(), object, nil); err != nil || string(plain) != fmt.Sprint(number) {
			t.Errorf("object %d: got %q, %v", number, plain, err)
		}
	}
}
