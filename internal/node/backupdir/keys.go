package backupdir

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"

	"filippo.io/age"

	"github.com/tae/tae/internal/base/atomicfile"
	"github.com/tae/tae/internal/base/textfile"
	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/internal/crypto/labelhash"
	"github.com/tae/tae/internal/secret"
)

const (
	labelRecipients = "tae/v1/backup-recipients"
	maxKeyFile      = 1 << 20
)

// GenerateKey writes a new backup key in the format of age-keygen, and returns its recipient.
// It never replaces a file.
func GenerateKey(file string) (recipient string, err error) {
	key, err := age.GenerateHybridIdentity()
	if err != nil {
		return "", err
	}
	recipient = key.Recipient().String()
	text := fmt.Appendf(nil, "# A tae backup key. Never copy it to a node.\n# public key: %s\n%s\n", recipient, key)
	defer clear(text)
	err = atomicfile.WriteBytes(file, text, atomicfile.Options{Exclusive: true, Secret: true})
	if errors.Is(err, fs.ErrExist) {
		err = fmt.Errorf("%w: a backup key is never replaced, since archived epochs need it; give another name", err)
	}
	return recipient, err
}

// LoadKeys reads files of backup keys. Its errors never contain their content.
func LoadKeys(files ...string) (keys []age.Identity, err error) {
	for _, file := range files {
		if err := config.CheckPrivate(file); err != nil {
			return nil, fmt.Errorf("%w: %w", config.ErrConfig, err)
		}
		text, err := textfile.ReadFile(file, maxKeyFile)
		if err != nil {
			return nil, fmt.Errorf("%w: %w", config.ErrConfig, err)
		}
		for line := range bytes.Lines(text) {
			if line = bytes.TrimSpace(line); len(line) == 0 || line[0] == '#' {
				continue
			}
			key, err := age.ParseHybridIdentity(string(line))
			if err != nil {
				clear(text)
				return nil, fmt.Errorf("%w: %s: is not a backup key as `tae-node backup keygen` writes it; if it is encrypted, decrypt it first", config.ErrConfig, file)
			}
			keys = append(keys, key)
		}
		clear(text)
	}
	if len(keys) == 0 {
		return nil, fmt.Errorf("%w: no backup key in %q", config.ErrConfig, files)
	}
	return keys, nil
}

// recipients are the public keys to which a node encrypts.
type recipients struct {
	keys []age.Recipient
	id   string // of the set
}

// CheckSettings checks the backup settings in full.
func CheckSettings(b config.Backup) error {
	_, err := parseRecipients(b)
	return err
}

func parseRecipients(b config.Backup) (r recipients, err error) {
	if err := b.Check(); err != nil {
		return r, err
	}
	for i, text := range b.Recipients {
		key, err := age.ParseHybridRecipient(text)
		if err != nil {
			return r, fmt.Errorf("backup.recipients[%d]: is truncated or mistyped; copy the whole line that `tae-node backup keygen` prints", i)
		}
		r.keys = append(r.keys, key)
	}
	r.id = recipientsID(b.Recipients)
	return r, nil
}

func recipientsID(list []string) string {
	h := labelhash.New(labelRecipients)
	for _, text := range slices.Compact(slices.Sorted(slices.Values(list))) {
		h.Var([]byte(text))
	}
	return fmt.Sprintf("%.16x", h.Sum())
}

func (r recipients) encrypt(plain secret.Bytes) ([]byte, error) {
	var out bytes.Buffer
	w, err := age.Encrypt(&out, r.keys...)
	if err != nil {
		return nil, err
	}
	if _, err := w.Write(plain.Expose()); err != nil {
		return nil, err
	}
	err = w.Close()
	return out.Bytes(), err
}

func decrypt(file []byte, keys []age.Identity) (secret.Bytes, error) {
	r, err := age.Decrypt(bytes.NewReader(file), keys...)
	if _, wrongKey := errors.AsType[*age.NoIdentityMatchError](err); wrongKey {
		return secret.Bytes{}, ErrWrongKey
	}
	plain := bytes.NewBuffer(make([]byte, 0, len(file)+bytes.MinRead)) // never grows, and so leaves no copy
	if err == nil {
		_, err = io.Copy(plain, r)
	}
	if err != nil {
		clear(plain.Bytes())
		return secret.Bytes{}, fmt.Errorf("%w: it is damaged or truncated: %.200q", ErrInvalid, err.Error())
	}
	return secret.New(plain.Bytes()), nil
}
