package transfer

import (
	"archive/tar"
	"bytes"
	"cmp"
	"errors"
	"io/fs"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/tae/tae/internal/node/store"
	"github.com/tae/tae/internal/testing/must"
)

// archiveOf gives each regular file the content of a valid summary.
func archiveOf(t testing.TB, headers ...tar.Header) []byte {
	const content = `{"code":"abc"}`
	var out bytes.Buffer
	w := tar.NewWriter(&out)
	for _, h := range headers {
		if h.Typeflag == 0 {
			h.Size = cmp.Or(h.Size, int64(len(content)))
		}
		must.Succeed(t, w.WriteHeader(&h))
		if h.Size > maxFile {
			return out.Bytes()
		}
		_, err := w.Write([]byte(content)[:h.Size])
		must.Succeed(t, err)
	}
	must.Succeed(t, w.Close())
	return out.Bytes()
}

func named(names ...string) (headers []tar.Header) {
	for _, name := range names {
		headers = append(headers, tar.Header{Name: name})
	}
	return headers
}

func around(files ...tar.Header) []tar.Header {
	return slices.Concat(named(headName, summaryName), files, named(passphraseName, identityName))
}

func discard(Place, string, []byte) error { return nil }

func TestRefusedStreams(t *testing.T) {
	if _, _, err := Read(bytes.NewReader(archiveOf(t, around(named("node/a", "node/keysets/b", "backups/c.age")...)...)), discard); err != nil {
		t.Fatalf("the control: %v", err)
	}
	refuses := func(want string, headers []tar.Header) {
		t.Helper()
		_, keys, err := Read(bytes.NewReader(archiveOf(t, headers...)), discard)
		if !errors.Is(err, ErrInvalid) || !strings.Contains(err.Error(), want) || keys.Identity != nil {
			t.Errorf("%v: got %v, want %q and no identity", headers, err, want)
		}
	}
	for _, name := range []string{"node/../a", "node/..", "/node/a", "other/a", "node", "node/a/b/c", "backups/a/b", "node/lost+found", "node/a\n", "node/Node.key", identityName} {
		refuses("unexpected file", around(named(name)...))
	}
	for _, kind := range []byte{tar.TypeSymlink, tar.TypeLink, tar.TypeDir, tar.TypeFifo, tar.TypeChar} {
		refuses("not a regular file", around(tar.Header{Name: "node/a", Typeflag: kind, Linkname: "b"}))
	}
	refuses("ustar", around(tar.Header{Name: "node/a", Format: tar.FormatGNU}))
	refuses("more than", around(tar.Header{Name: "node/a", Size: maxFile + 1}))
	refuses("unexpected file", around(named("node/a", "node/a")...))
	refuses("same release", named("tae-transfer-2"))
	refuses("summary is malformed", append(named(headName), tar.Header{Name: summaryName, Size: 3}))
	refuses("in place of", named(headName, summaryName, passphraseName, "node/a", identityName))
	refuses("does not end", append(around(), named("node/a")...))
	refuses("ends early", named(headName, summaryName, passphraseName))
	refuses("ends early", nil)
}

// Writing what was read gives the bytes of the frozen stream.
func TestVector(t *testing.T) {
	frozen, err := os.ReadFile("../setup/testdata/transfer-1.tar")
	must.Succeed(t, err)
	summary, _, err := Read(bytes.NewReader(frozen), discard)
	must.Succeed(t, err)
	var out bytes.Buffer
	w, err := Begin(&out, false)
	must.Succeed(t, errors.Join(err, w.Summarize(summary)))
	_, keys, err := Read(bytes.NewReader(frozen), w.Add)
	must.Succeed(t, errors.Join(err, w.End(keys)))
	if !bytes.Equal(out.Bytes(), frozen) {
		t.Error("the encoding has changed")
	}
}

func TestBeginAwaitsTheReader(t *testing.T) {
	for _, await := range []bool{false, true} {
		r, w, err := os.Pipe()
		must.Succeed(t, err)
		go func() { // as ssh does if nobody answers it
			_, _ = r.Read(make([]byte, 1))
			_ = r.Close()
		}()
		if _, err := Begin(w, await); (err != nil) != await {
			t.Errorf("await %v: got %v", await, err)
		}
		must.Succeed(t, w.Close())
	}
}

func FuzzTransfer(f *testing.F) {
	f.Add(archiveOf(f, around(named("node/a", "backups/b")...)...), "node/keysets/a")
	f.Fuzz(func(t *testing.T, stream []byte, name string) {
		// Few mutations of a stream keep a header's checksum, so names are also tried by themselves.
		var withName bytes.Buffer
		w, _ := Begin(&withName, false)
		_ = errors.Join(w.Summarize(Summary{Code: "abc"}), w.write(name, nil), w.End(Keys{}))
		for _, input := range [][]byte{stream, withName.Bytes()} {
			_, keys, err := Read(bytes.NewReader(input), func(place Place, name string, _ []byte) error {
				if place != Node && place != Backups || !fs.ValidPath(name) || name == "." || place == Node && name == store.KeyFile {
					t.Errorf("saved %q in %q", name, place)
				}
				return nil
			})
			if err != nil && (!errors.Is(err, ErrInvalid) || keys.Identity != nil) {
				t.Errorf("got %v, and an identity of %d bytes", err, len(keys.Identity))
			}
		}
	})
}
