// Package transfer writes and reads the stream in which a restored node travels to its machine
// (docs/spec/backups.md). It touches no file.
package transfer

import (
	"archive/tar"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/tae/tae/internal/base/lazyregexp"
	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/internal/node/store"
	"github.com/tae/tae/internal/secret"
)

// A stream is a tar archive with these entries, and the files between the summary and the passphrase.
const (
	headPrefix     = "tae-transfer-"
	headName       = headPrefix + "1"
	summaryName    = "summary"
	passphraseName = "passphrase"
	identityName   = string(Node) + "/" + store.KeyFile
)

// Limits of a stream. Sizes are in bytes.
const (
	maxFile   = 64 << 20
	maxFiles  = 1_000_000
	maxStream = 16 << 30
)

// padding exceeds what a pipe, a socket and the window of ssh hold together.
const padding = 4 << 20

// A Place is one of the two directories that a stream fills.
type Place string

// The places.
const (
	Node    Place = "node"
	Backups Place = "backups"
)

var filePattern = lazyregexp.New(`^(node(/[a-z]{1,32})?|backups)/[0-9a-z][0-9a-z.-]{0,79}$`)

// ErrInvalid says that a stream is cut, malformed, or of another version.
var ErrInvalid = errors.New("the input is not a whole stream from `tae-node backup send`")

// A Summary is the result of the sender's verification of the backup.
type Summary struct {
	Code    string `json:"code"`              // for `backup confirm`
	Invalid int    `json:"invalid,omitempty"` // the number of files that failed
}

// Keys end a stream. No node starts without them.
type Keys struct {
	Passphrase secret.Bytes
	Identity   []byte // sealed under the passphrase
}

// A Writer writes a stream. Call Begin, Summarize, Add for each file, and End.
type Writer struct{ archive *tar.Writer }

// Begin writes the version. With await, it pads that, and so returns only once the other end of a
// pipe is reading. ssh reads nothing until its own questions are answered.
func Begin(out io.Writer, await bool) (*Writer, error) {
	var content []byte
	if await {
		content = make([]byte, padding)
	}
	w := &Writer{tar.NewWriter(out)}
	return w, w.write(headName, content)
}

// Summarize writes the summary.
func (w *Writer) Summarize(s Summary) error {
	text, _ := json.Marshal(s) // a string and a number
	return w.write(summaryName, text)
}

// Add writes a file, whose name is relative to its place.
func (w *Writer) Add(place Place, name string, content []byte) error {
	return w.write(string(place)+"/"+name, content)
}

// End completes the stream.
func (w *Writer) End(k Keys) error {
	if err := w.write(passphraseName, k.Passphrase.Expose()); err != nil {
		return err
	}
	if err := w.write(identityName, k.Identity); err != nil {
		return err
	}
	return w.archive.Close()
}

func (w *Writer) write(name string, content []byte) error {
	err := w.archive.WriteHeader(&tar.Header{Name: name, Mode: 0o600, Size: int64(len(content)), Format: tar.FormatUSTAR})
	if err == nil {
		_, err = w.archive.Write(content)
	}
	return err
}

// Read passes each file of a stream to save, under a name that stays inside its place. It returns the
// keys only if the stream is whole, and the caller must then wipe the passphrase. An error is that
// of save, or wraps ErrInvalid.
func Read(in io.Reader, save func(place Place, name string, content []byte) error) (Summary, Keys, error) {
	r := reader{tar.NewReader(io.LimitReader(in, maxStream))}
	summary, err := r.beginning()
	if err != nil {
		return Summary{}, Keys{}, err
	}
	for seen := map[string]bool{}; ; {
		name, content, err := r.next()
		switch {
		case err != nil:
		case name == passphraseName:
			keys, err := r.end(secret.New(content))
			return summary, keys, err
		case !filePattern().MatchString(name), name == identityName, seen[name]:
			err = invalid("it has an unexpected file %.100q", name)
		case len(seen) == maxFiles:
			err = invalid("it has more than %d files", maxFiles)
		default:
			seen[name] = true
			place, rest, _ := strings.Cut(name, "/")
			err = save(Place(place), rest, content)
		}
		if err != nil {
			return Summary{}, Keys{}, err
		}
	}
}

type reader struct{ archive *tar.Reader }

func (r reader) beginning() (s Summary, err error) {
	if _, err := r.expect(headName); err != nil {
		return s, err
	}
	text, err := r.expect(summaryName)
	if err == nil && (json.Unmarshal(text, &s) != nil || config.CheckName(s.Code) != nil || s.Invalid < 0) {
		err = invalid("its summary is malformed")
	}
	return s, err
}

func (r reader) end(passphrase secret.Bytes) (Keys, error) {
	identity, err := r.expect(identityName)
	if err == nil {
		if _, after := r.archive.Next(); after != io.EOF {
			err = invalid("it does not end after the identity")
		}
	}
	if err != nil {
		passphrase.Wipe()
		return Keys{}, err
	}
	return Keys{passphrase, identity}, nil
}

func (r reader) expect(want string) ([]byte, error) {
	name, content, err := r.next()
	switch {
	case err != nil, name == want:
		return content, err
	case want == headName && strings.HasPrefix(name, headPrefix):
		return nil, invalid("its version is %.40q, and this program reads %q; install the same release on both machines", name, headName)
	}
	return nil, invalid("it has %.100q in place of %q", name, want)
}

func (r reader) next() (name string, content []byte, err error) {
	header, err := r.archive.Next()
	switch {
	case err != nil:
	case header.Typeflag != tar.TypeReg, header.Format != tar.FormatUSTAR: // other formats have sparse files
		return "", nil, invalid("%.100q is not a regular file in the ustar format", header.Name)
	case header.Size > maxFile:
		return "", nil, invalid("%.100q has more than %d bytes", header.Name, maxFile)
	default:
		name, content = header.Name, make([]byte, header.Size)
		_, err = io.ReadFull(r.archive, content)
	}
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return "", nil, invalid("it ends early; see that command's error, and repeat both")
	} else if err != nil {
		return "", nil, invalid("%v", err)
	}
	return name, content, nil
}

func invalid(format string, args ...any) error {
	return fmt.Errorf("%w: %s", ErrInvalid, fmt.Sprintf(format, args...))
}
