//go:build system && integration && unix

package retirement

import (
	"bytes"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/tae/tae/internal/disk"
	"github.com/tae/tae/internal/node"
	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/internal/node/backupdir"
	"github.com/tae/tae/internal/node/keysets"
	"github.com/tae/tae/internal/secret"
	"github.com/tae/tae/internal/testing/inputs"
	"github.com/tae/tae/internal/testing/testtier"
	"github.com/tae/tae/protocol"
	"github.com/tae/tae/protocol/keygen"
)

// A shipment is the simulated node n1, whose backup directory the real script ships with rclone.
type shipment struct {
	*retiring
	rng    *rand.Rand
	remote string
	active uint16

	kept, deleted map[string]keygen.ID // what the remote must open and must lose, by file name
	past          [][2]*disk.Sim       // snapshots of the node's directory and of its backups
}

// script runs tae-backup-ship on the files of a simulated disk, and stores what it has fetched.
func (s *shipment) script(sim *disk.Sim, flags ...string) (output string, err error) {
	dir := s.t.TempDir()
	for name, f := range s.snapshot(sim, ".") {
		s.must(os.WriteFile(filepath.Join(dir, name), f.Data, 0o600))
	}
	inputs.Declare(s.t)
	cmd := exec.Command("../../../../configs/tae-backup-ship", append(flags, dir, s.remote)...)
	cmd.Env = append(os.Environ(), "RCLONE_CONFIG=/dev/null")
	out, err := cmd.CombinedOutput()
	for line := range strings.Lines(string(out)) {
		if name, ok := strings.CutPrefix(strings.TrimSpace(line), "fetched "); ok {
			content, err := os.ReadFile(filepath.Join(dir, name))
			s.must(err)
			s.must(sim.WriteFileAtomic(name, content, 0o600))
		}
	}
	return string(out), err
}

func (s *shipment) mustRun(flags ...string) {
	s.t.Helper()
	if out, err := s.script(s.backupDisk(1).mounted(), flags...); err != nil {
		s.t.Fatalf("tae-backup-ship %v: %v\n%s", flags, err, out)
	}
}

// shipPresent ships the node's present state, and checks the remote.
func (s *shipment) shipPresent() {
	time.Sleep(backupPass)
	s.writer(1).Check(s.t.Context())
	s.mustRun()
	s.checkRemote()
	s.past = append(s.past, [2]*disk.Sim{s.Disk(1).Copy(), s.backupDisk(1).mounted().Copy()})
}

func (s *shipment) checkRemote() {
	s.t.Helper()
	b, err := s.openCopy(1, os.DirFS(filepath.Join(s.remote, "current")))
	s.must(err)
	for _, id := range s.kept {
		s.must(b.Epoch(id, func(*backupdir.Epoch, secret.Bytes) error { return nil }))
	}
	verified := b.Verify()
	if slices.ContainsFunc(verified, func(v backupdir.Verified) bool { return v.Error != "" }) ||
		!slices.ContainsFunc(verified, func(v backupdir.Verified) bool { return v.Epoch == s.active && v.State == backupdir.Active }) {
		s.t.Fatalf("the remote has %+v, want all valid and epoch %d active", verified, s.active)
	}
	for name := range s.deleted {
		if found := s.glob("current/" + name); found != nil {
			s.t.Fatalf("the remote has the deleted %v", found)
		}
	}
}

func (s *shipment) glob(pattern string) []string {
	paths, err := filepath.Glob(filepath.Join(s.remote, pattern))
	s.must(err)
	return paths
}

// fileOf returns the name and attempt of an epoch's file.
func (s *shipment) fileOf(keyset string, epoch uint16) (string, keygen.ID) {
	id, err := s.shipped(1).Find(keyset, epoch)
	s.must(err)
	return fmt.Sprintf("%v-%d-%d.age", id.Keyset, id.Epoch, id.Attempt), id
}

func (s *shipment) anyKept() string {
	return slices.Sorted(maps.Keys(s.kept))[s.rng.IntN(len(s.kept))]
}

func (s *shipment) archive() {
	s.mustAct(s.Node(1).Rotate("default"))
	s.active++
	s.Serves(s.t, s.active, 1, s.all...)
	for _, i := range s.all {
		_, err := node.ControlOf(s.Node(i)).Keysets.Destroy("default", s.active-1, keysets.Destruction{})
		s.must(err)
	}
	name, id := s.fileOf("default", s.active-1)
	s.kept[name] = id
}

func (s *shipment) purge() {
	s.archive() // so that one is left
	s.shipPresent()
	name := s.anyKept()
	s.must(s.backupsOf(1).Purge("default", s.kept[name].Epoch))
	s.deleted[name] = s.kept[name]
	delete(s.kept, name)
}

func (s *shipment) deleteKeyset() {
	keyset := fmt.Sprint("k", len(s.past))
	s.mustAct(s.Node(1).Create(admin.NewKeyset{Name: keyset, Suite: protocol.SuiteTAE1, Modes: []string{"sealed"}, Threshold: 2,
		Members: []string{"n1", "n2", "n3"}}))
	time.Sleep(backupPass)
	for _, i := range s.all[1:] {
		_, _ = s.Node(i).AcceptFrom("n1", keyset, false) // unless it has by itself
	}
	s.shipPresent()
	name, id := s.fileOf(keyset, 1)
	for _, i := range s.all {
		s.must(s.keeper(i).Delete(s.t.Context(), keyset, admin.Erasure{Now: true}))
	}
	s.deleted[name] = id
}

// rollBackMachine runs and ships an earlier state, and then returns to the present one.
func (s *shipment) rollBackMachine() {
	past := s.past[s.rng.IntN(len(s.past))]
	s.archive()
	s.shipPresent()
	s.Stop(1)
	present := [2]*disk.Sim{s.Disk(1), s.backupDisk(1).mount(past[1].Copy())}
	s.ReplaceDisk(1, past[0].Copy())
	s.Start(1)
	time.Sleep(backupPass)
	if out, err := s.script(s.backupDisk(1).mounted()); err == nil || !strings.Contains(out, "--fetch") {
		s.t.Fatalf("got %v and %q, want the roll-back reported", err, out)
	}
	s.checkRemote()
	s.Stop(1)
	s.ReplaceDisk(1, present[0])
	s.backupDisk(1).mount(present[1])
	s.Start(1)
}

// loseDisk replaces the backup disk by an earlier state of it, or by an empty one.
func (s *shipment) loseDisk() {
	replacement := disk.NewSim()
	if s.rng.IntN(2) == 0 {
		replacement = s.past[s.rng.IntN(len(s.past))][1].Copy()
	}
	s.backupDisk(1).mount(replacement)
	s.recoverFiles()
	_, active := s.fileOf("default", s.active)
	for name, id := range s.deleted { // as the guide says; shipping fails while the node has a purged epoch again
		if _, err := replacement.ReadFile(name); err == nil && id.Keyset == active.Keyset {
			s.must(s.backupsOf(1).Purge("default", id.Epoch))
		}
	}
}

func (s *shipment) damageHere() {
	sim, name := s.backupDisk(1).mounted(), s.anyKept()
	content, err := sim.ReadFile(name)
	s.must(err)
	s.must(sim.WriteFileAtomic(name, bytes.Repeat([]byte("x"), len(content)), 0o600))
	s.recoverFiles()
}

func (s *shipment) recoverFiles() {
	_, _ = s.script(s.backupDisk(1).mounted()) // the timer comes first, and may refuse
	s.checkRemote()
	s.writer(1).Check(s.t.Context()) // so that the manifest is no longer the one that was rolled back
	s.mustRun("--fetch")
	s.writer(1).Check(s.t.Context())
	if got := s.problems(1); slices.Contains(got, admin.BackupDamaged) || slices.Contains(got, admin.BackupFailing) {
		s.t.Fatalf("got the problems %v after the files were fetched", got)
	}
}

// damageThere deletes one remote file, and changes others without a trace in size or time.
func (s *shipment) damageThere() {
	all := s.glob("current/*")
	for _, path := range []string{all[s.rng.IntN(len(all))], filepath.Join(s.remote, "current", s.anyKept())} {
		info, err := os.Stat(path)
		s.must(err)
		s.must(os.WriteFile(path, make([]byte, info.Size()), 0o600))
		s.must(os.Chtimes(path, info.ModTime(), info.ModTime()))
	}
	s.must(os.Remove(all[s.rng.IntN(len(all))]))
}

func newShipment(c *retiring, seed uint64) *shipment {
	c.Stop(4) // which is no member, and would keep Rotate waiting
	return &shipment{retiring: c, rng: rand.New(rand.NewPCG(seed, 0)), remote: c.t.TempDir(), active: 2,
		kept: map[string]keygen.ID{}, deleted: map[string]keygen.ID{}}
}

// A deleted keyset leaves a list without epochs, and a restored node knows nothing else of it.
func TestIntegrationRestoredNodeShipsAfterDeletion(t *testing.T) {
	testtier.Program(t, "rclone")
	t.Parallel()
	archiveTest(t, func(c *retiring) {
		s := newShipment(c, 0)
		s.deleteKeyset()
		s.shipPresent()
		shipped, err := s.openCopy(1, os.DirFS(filepath.Join(s.remote, "current")))
		s.must(err)
		s.install(1, shipped, nil)
		s.Start(1)
		s.Serves(s.t, s.active, 1, s.all...)
		s.shipPresent()
		there, err := s.openCopy(1, os.DirFS(filepath.Join(s.remote, "current")))
		s.must(err)
		if there.Node.Code != s.shipped(1).Node.Code || there.Node.Code == shipped.Node.Code {
			c.t.Error("the remote keeps the node file from before the restore")
		}
	})
}

func TestIntegrationRemoteNeverForgets(t *testing.T) {
	testtier.Program(t, "rclone")
	for seed := range uint64(2) {
		t.Run(fmt.Sprint("seed", seed), func(t *testing.T) {
			t.Parallel()
			archiveTest(t, func(c *retiring) {
				s := newShipment(c, seed)
				s.archive()
				s.shipPresent()
				steps := []func(){s.purge, s.deleteKeyset, s.rollBackMachine, s.loseDisk, s.damageHere, s.damageThere}
				for _, i := range s.rng.Perm(len(steps)) {
					c.t.Log("step", i)
					steps[i]()
					s.shipPresent()
				}

				for _, path := range s.glob("removed/*") { // seven days pass
					stamp, err := strconv.Atoi(filepath.Base(path))
					s.must(err)
					s.must(os.Rename(path, filepath.Join(filepath.Dir(path), strconv.Itoa(stamp-7*86400))))
				}
				s.mustRun()
				if left := s.glob("removed/*"); left != nil { // where anything that was uploaded again would be
					c.t.Errorf("after seven days and a shipment with nothing new, the remote has %v", left)
				}
				s.checkRemote()
			})
		})
	}
}
