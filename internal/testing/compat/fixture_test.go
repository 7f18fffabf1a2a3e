package compat

import (
	"archive/zip"
	"bytes"
	"context"
	"flag"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tae/tae/internal/base/loopback"
	"github.com/tae/tae/internal/cli/devcluster"
	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/internal/cluster/keystate"
	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/internal/node/store"
	"github.com/tae/tae/internal/testing/inputs"
	"github.com/tae/tae/internal/testing/rotatetest"
	"github.com/tae/tae/internal/testing/s3test"
	"github.com/tae/tae/internal/testing/workspace"
)

// bin holds the programs of this tree.
var bin string

func TestMain(m *testing.M) {
	flag.Parse()
	s3test.IsolateEnvironment()
	// For the clusters that this process initializes.
	store.DefaultSealCost.Time, store.DefaultSealCost.MemoryKiB = 1, 64
	if bin = os.Getenv("TEST_TAE_E2E_BIN"); bin != "" { // several runs share one build
		os.Exit(inputs.Run(m.Run))
	}
	var err error
	if bin, err = os.MkdirTemp("", "tae-compat-"); err != nil {
		panic(err)
	}
	// The overlay lowers the cost of new seals only. Frozen ones state their own.
	if err := workspace.Build(bin, []string{workspace.CheapSeals}, "tae-node", "tae-client"); err != nil {
		os.RemoveAll(bin)
		panic(err)
	}
	code := inputs.Run(m.Run)
	os.RemoveAll(bin)
	os.Exit(code)
}

var (
	nodes   = []string{"n1", "n2", "n3"}
	keysets = []string{"default", "ring", "verified"}
)

// fixture is a private copy of what the release stored. Names are relative to dir.
type fixture struct {
	*testing.T
	dir     string
	release release
}

// A release is named by its commit.
type release string

const (
	v010  release = "333640b"
	v020  release = "74188fb"
	v030  release = "e318ff5"
	v040  release = "ccdabc5"
	v050  release = "7dfaa1b"
	v060  release = "32cd77f"
	v070  release = "cb76d83"
	v080  release = "6da3b6e"
	v090  release = "3f22ada"
	v0100 release = "c384349"
	v0110 release = "3d6be5b"
	v0120 release = "93b6ced"
	v0130 release = "15845c5"
	v0140 release = "eb430c8"
	v0150 release = "67e843f"
	v0160 release = "6772f6a"
	v0170 release = "45b798e"
	v0180 release = "cbb1990"
)

var releases = []release{v010, v020, v030, v040, v050, v060, v070, v080, v090, v0100, v0110, v0120, v0130, v0140, v0150, v0160, v0170, v0180}

// oldestOpened is where eachRelease and onward begin at the earliest. The tag system lowers it to the first release.
var oldestOpened = releases[len(releases)-1]

// opensOnlyEnds limits eachRelease and onward to the first release with a format, and the latest.
var opensOnlyEnds bool

// eachRelease tests the formats that all releases have.
func eachRelease(t *testing.T, test func(fixture)) { v010.onward(t, test) }

// onward is eachRelease for the formats that a release added.
func (first release) onward(t *testing.T, test func(fixture)) {
	t.Parallel()
	start := max(slices.Index(releases, first), slices.Index(releases, oldestOpened))
	opened := releases[start:]
	if opensOnlyEnds {
		opened = slices.Compact([]release{opened[0], opened[len(opened)-1]})
	}
	for _, r := range opened {
		t.Run(string(r), func(t *testing.T) {
			t.Parallel()
			test(r.unpack(t))
		})
	}
}

// onDemand are the directories of an archive that only a few tests read. They have most of its files and bytes.
var onDemand = strings.Fields("allowed evictions holds late leftover likevault passes plain purges received recommended rekeyed resized setup tenants transit volumes waits")

// unpack returns a copy of the release's archive, without the directories that are onDemand.
func (r release) unpack(t *testing.T) fixture {
	f := fixture{t, workspace.ShortDir(t), r}
	f.extract(func(top string) bool { return !slices.Contains(onDemand, top) })
	f.replacePorts()
	return f
}

// add unpacks a directory that is onDemand.
func (f fixture) add(dir string) {
	f.extract(func(top string) bool { return top == dir })
}

// within adds a directory, and returns it as a fixture.
func (f fixture) within(dir string) fixture {
	f.add(dir)
	f.dir = f.path(dir)
	return f
}

// extract copies the entries of the archive whose path begins with a wanted name.
func (f fixture) extract(wanted func(top string) bool) {
	archive, err := zip.OpenReader("testdata/" + string(f.release) + ".zip")
	f.check(err)
	defer archive.Close()
	archive.File = slices.DeleteFunc(archive.File, func(entry *zip.File) bool {
		top, _, _ := strings.Cut(entry.Name, "/")
		return !wanted(top)
	})

	f.check(os.CopyFS(f.dir, archive))
	for _, entry := range archive.File {
		if entry.Mode().IsRegular() {
			rotatetest.BackdateObjects(f, f.path(entry.Name))
		}
		f.check(os.Chmod(f.path(entry.Name), entry.Mode().Perm()))
	}
}

// replacePorts gives the nodes free ports. The frozen ones may belong to another program by now.
func (f fixture) replacePorts() {
	cluster, err := config.LoadCluster(f.path("cluster/cluster.yaml"))
	f.check(err)
	ports, free, err := loopback.FreePorts(len(cluster.Members))
	f.check(err)
	f.Cleanup(free)
	for i, port := range ports {
		cluster.Members[i].Addrs = []string{fmt.Sprintf("/ip4/127.0.0.1/tcp/%d", port)}
	}
	f.check(cluster.Save(f.path("cluster/cluster.yaml")))
}

func (f fixture) check(err error) {
	f.Helper()
	if err != nil {
		f.Fatal(err)
	}
}

func (f fixture) path(name string) string { return filepath.Join(f.dir, name) }

func (f fixture) read(name string) []byte {
	f.Helper()
	b, err := os.ReadFile(f.path(name))
	f.check(err)
	return b
}

func (f fixture) glob(pattern string, want int) []string {
	f.Helper()
	names, err := fs.Glob(os.DirFS(f.dir), pattern)
	if err != nil || len(names) != want {
		f.Fatalf("%s matches %d files, want %d: %v", pattern, len(names), want, err)
	}
	return names
}

func (f fixture) command(program string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(f.Context(), filepath.Join(bin, program), args...)
	cmd.Dir, cmd.Env = f.dir, append(os.Environ(), "TAE_CONFIG=cluster/client.yaml")
	return cmd
}

// run requires an exit code of a program and returns its standard output.
func (f fixture) run(code int, program string, args ...string) []byte {
	f.Helper()
	var stderr bytes.Buffer
	cmd := f.command(program, args...)
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if cmd.ProcessState.ExitCode() != code {
		f.Fatalf("%s %q: %v, want exit code %d\n%.2000s%s", program, args, err, code, out, &stderr)
	}
	return out
}

// start runs the nodes and waits until each serves the active epoch of every keyset.
func (f fixture) start() *devcluster.Cluster {
	c := f.startNodes()
	for _, keyset := range keysets {
		f.serve(keyset, 4)
	}
	return c
}

func (f fixture) startNodes() *devcluster.Cluster {
	c, err := devcluster.Start(f.Context(), devcluster.Options{Dir: f.path("cluster"), Nodes: len(nodes), Threshold: 2, Program: filepath.Join(bin, "tae-node")})
	f.check(err)
	f.Cleanup(c.Stop)
	return c
}

// serve waits until every node serves the keyset's active epoch.
func (f fixture) serve(keyset string, epoch uint16) {
	for _, n := range nodes {
		// Every directory is a copy, so no member can vouch for another. The command
		// is refused once enough members serve; the status decides.
		_ = f.command("tae-node", "keyset", "serve", keyset, "--dir", "cluster/"+n).Run()
		f.await(f.path("cluster/"+n), keyset, epoch, keystate.Active)
	}
}

func (f fixture) await(dir, keyset string, epoch uint16, state keystate.State) {
	ctx, cancel := context.WithTimeout(f.Context(), time.Minute)
	defer cancel()
	reached := func(k admin.KeysetInfo) bool {
		return k.Name == keyset && k.Epoch == epoch && k.Kind == state
	}
	for ; ; time.Sleep(10 * time.Millisecond) {
		status, err := admin.Status(ctx, dir)
		if err != nil {
			f.Fatalf("%s: waiting for epoch %d of %s to be %v: %v", dir, epoch, keyset, state, err)
		}
		if slices.ContainsFunc(status.Keysets, reached) {
			return
		}
	}
}
