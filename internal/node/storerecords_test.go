package node

import (
	"errors"
	"io/fs"
	"path"
	"testing"

	"github.com/tae/tae/internal/disk"
	"github.com/tae/tae/internal/node/former"
	"github.com/tae/tae/internal/node/recall"
	"github.com/tae/tae/internal/node/retire"
	"github.com/tae/tae/internal/node/store"
	"github.com/tae/tae/internal/node/tombstones"
	"github.com/tae/tae/internal/node/usage"
	"github.com/tae/tae/internal/secret"
	"github.com/tae/tae/protocol/keygen"
)

var someEpoch = keygen.ID{Keyset: [16]byte{7}, Epoch: 1, Attempt: 1}

// noRecords are the files with keys, and some that are merely not listed.
var noRecords = []string{
	store.KeyFile, store.FileOf(someEpoch), recall.SeparateFile, recall.RehearsalFile(someEpoch),
	store.IndexFile, "future.tae", usage.Dir + "/future", store.KeysetDir + "/" + someEpoch.Keyset.String(),
}

// sealerWith returns a directory with these sealed files, each of which holds its own name.
func sealerWith(t *testing.T, names []string) *store.Sealer {
	t.Helper()
	sealer, err := store.NewSealer(disk.NewSim(), secret.New([]byte("passphrase")), store.SealCost{Time: 1, MemoryKiB: 8, Threads: 1})
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range names {
		if err := errors.Join(sealer.FS().MkdirAll(path.Dir(name), 0o700), sealer.Write(name, secret.New([]byte(name)))); err != nil {
			t.Fatal(err)
		}
	}
	return sealer
}

func TestRecordsOpenRecords(t *testing.T) {
	keyset := someEpoch.Keyset.String()
	names := []string{former.File, tombstones.File, retire.ScheduleFile, retire.EvidenceDir + "/" + keyset, usage.Dir + "/" + keyset}
	records := sealerWith(t, names).Records()
	for _, name := range names {
		content, err := records.ReadAtMost(name, 1000)
		if err != nil || string(content.Expose()) != name {
			t.Errorf("%s: got %q and %v, want its name", name, content.Expose(), err)
		}
		if err := records.Write(name, content); err != nil {
			t.Error(err)
		}
		if err := disk.CheckSize(records.FS(), name, 1); err == nil {
			t.Errorf("%s: got no error, want one for its size", name)
		}
	}
}

func TestRecordsOpenNoKeyFile(t *testing.T) {
	sealer := sealerWith(t, noRecords)
	records := sealer.Records()
	dir := records.FS()
	for _, file := range noRecords {
		for _, name := range []string{file, "./" + file, usage.Dir + "/../" + file} {
			_, read := records.Read(name)
			_, readAtMost := records.ReadAtMost(name, 1) // the error must not tell the size
			_, readSealed := dir.ReadFile(name)
			_, list := dir.List(name)
			_, identity := dir.Identity(name)
			for _, err := range []error{
				read, readAtMost, readSealed, list, identity, records.Write(name, secret.New([]byte("other"))),
				dir.WriteFileAtomic(name, nil, 0o600), dir.AppendFile(name, []byte{0}, 0o600), dir.Remove(name), dir.MkdirAll(name, 0o700),
			} {
				if !errors.Is(err, fs.ErrPermission) {
					t.Errorf("%s: got %v, want a refusal", name, err)
				}
			}
		}
		if content, err := sealer.Read(file); err != nil || string(content.Expose()) != file {
			t.Errorf("control: the Sealer got %q and %v from %s, want its name", content.Expose(), err, file)
		}
	}
}
