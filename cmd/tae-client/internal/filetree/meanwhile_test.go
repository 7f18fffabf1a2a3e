//go:build unix

package filetree

import (
	"context"
	"errors"
	"io"
	"net"
	"os"
	"slices"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/cli/exit"
)

func TestOnlyADeletedFileIsSkipped(t *testing.T) {
	remove := func(path string) func() error { return func() error { return os.RemoveAll(path) } }
	unmount := func(dir string) func() error {
		return func() error { return errors.Join(os.Rename(dir, "disk"), os.Mkdir(dir, 0o700)) }
	}
	const file = "in/sub/a.tae"
	for name, c := range map[string]struct {
		input              string
		change             func() error
		written, verifying Status
	}{
		"deleted file":        {"in", remove(file), Skipped, Skipped},
		"renamed file":        {"in", func() error { return os.Rename(file, "in/sub/b.tae") }, Failed, Skipped},
		"deleted directory":   {"in", remove("in/sub"), Failed, Skipped},
		"unmounted directory": {"in", unmount("in/sub"), Failed, Failed},
		"deleted tree":        {"in", remove("in"), Failed, Failed},
		"unmounted tree":      {"in", unmount("in"), Failed, Failed},
		"deleted argument":    {file, remove(file), Failed, Failed},
	} {
		// The warning about an unused pattern comes between the listing and the first file.
		var got Status
		prepare := func(j Job) Job {
			create(t, file)
			j.Inputs, j.Exclude = []string{c.input}, []Pattern{noPattern{}}
			j.Warn = func(error) { check(t, c.change()) }
			j.Report = func(r Result) error { got = r.Status; return nil }
			return j
		}

		for _, decrypt := range []bool{false, true} {
			j := prepare(Job{OutputDir: "out", Decrypt: decrypt, Convert: plainCopy})
			if _, err := j.Run(t.Context()); got != c.written || (err == nil) != (got == Skipped) {
				t.Errorf("%s, decrypt = %t: got %s and %v, want %s", name, decrypt, got, err, c.written)
			}
		}
		v := Verification{Job: prepare(Job{})}
		if _, err := v.Run(t.Context()); got != c.verifying {
			t.Errorf("%s, verification: got %s and %v, want %s", name, got, err, c.verifying)
		}
	}
}

type noPattern struct{}

func (noPattern) String() string    { return "nothing" }
func (noPattern) Match(string) bool { return false }

func TestRestoreReadsAReplacedObjectAgain(t *testing.T) {
	create(t, "in/a.tae", "rotated")
	readings := 0
	convert := func(_ context.Context, dst client.File, src *os.File, _ Input) (Author, error) {
		readings++
		if readings == 1 {
			check(t, os.Rename("rotated", "in/a.tae"))
		}
		_, err := io.Copy(dst, src)
		return Author{}, err
	}
	expect(t, Job{Decrypt: true, Convert: convert}, exit.OK, map[string]string{"in/a.tae": "decrypted"})
	wantContents(t, "out", map[string]string{"a": "rotated"})
}

func TestAtomicSaveFailsNoTree(t *testing.T) {
	create(t, "in/a", "in/a.new")
	var save sync.Once
	j := Job{Convert: func(ctx context.Context, dst client.File, src *os.File, in Input) (Author, error) {
		save.Do(func() { check(t, os.Rename("in/a.new", "in/a")) })
		return plainCopy(ctx, dst, src, in)
	}}
	expect(t, j, exit.OK, map[string]string{"in/a": "encrypted", "in/a.new": "deleted meanwhile"})
	wantContents(t, "out", map[string]string{"a.tae": "in/a.new"})
}

func TestSocketIsSkippedUnlessItIsNamed(t *testing.T) {
	create(t, "in/a")
	socket, err := net.Listen("unix", "in/socket")
	check(t, err)
	defer socket.Close()

	expect(t, Job{}, exit.OK, map[string]string{"in/a": "encrypted", "in/socket": "skipped"})
	expect(t, Job{Inputs: []string{"in/socket"}}, exit.Partial, map[string]string{"in/socket": "not a regular file"})
}

func TestEachDirectoryWithoutFilesIsPointedOut(t *testing.T) {
	create(t, "in/a")
	check(t, os.Mkdir("share", 0o700), os.MkdirAll("disk/empty", 0o700))
	var warnings []string
	j := Job{Inputs: []string{"share", "in", "disk"}, KeepNames: true, Warn: func(err error) { warnings = append(warnings, err.Error()) }}
	expect(t, j, exit.OK, map[string]string{"in/a": "encrypted"})

	const text = " holds no files; if it should, check that its disk is mounted"
	if want := []string{"share" + text, "disk" + text}; !slices.Equal(warnings, want) {
		t.Errorf("got the warnings %q, want %q", warnings, want)
	}
}

func TestTemporaryFilesAreSkippedAndSwept(t *testing.T) {
	const ours, users = ".a.tae-part.7.tmp", ".notes.2026.tmp"
	create(t, "in/sub/"+ours, "in/"+users, "in/link/deep/b", "out/"+ours, "out/sub/"+ours, "out/"+users, "elsewhere/deep/"+ours)
	check(t, os.Symlink("../elsewhere", "out/link"))
	synctest.Test(t, func(t *testing.T) {
		expect(t, Job{}, exit.Partial, map[string]string{
			"in/sub/" + ours: "skipped", "in/" + users: "encrypted", "in/link": "failed", "in/link/deep": "failed", "in/link/deep/b": "failed",
		})
	})

	wantContents(t, "out", map[string]string{users: "out/" + users, users + suffix: "in/" + users})
	wantContents(t, "elsewhere", map[string]string{"deep/" + ours: "elsewhere/deep/" + ours})
}

func TestTemporaryFileIsSkippedAsAnArgument(t *testing.T) {
	const temp = "in/.a.tae-part.7.tmp"
	create(t, "in/a", temp)
	expect(t, Job{Inputs: []string{"in/a", temp}}, exit.OK, map[string]string{"in/a": "encrypted", temp: "unfinished"})
}
