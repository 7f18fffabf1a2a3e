package devcluster

import (
	"bytes"
	"cmp"
	"encoding/json"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/tae/tae/internal/base/textfile"
)

// fields are those of an order's body, without the ones that are null. They are text, because the
// vault command also sends numbers and flags as strings. Like Vault, an order ignores unknown ones.
type fields map[string]string

// readFields reads a JSON object. Clients send an empty body or null if they have no fields.
func readFields(body io.Reader) (fields, error) {
	text, err := io.ReadAll(body)
	if err != nil {
		return nil, err
	}
	var values map[string]json.RawMessage
	text, err = textfile.Decode(text) // curl --data-binary sends a file as saved
	if err == nil && len(bytes.TrimSpace(text)) > 0 {
		err = json.Unmarshal(text, &values)
	}
	if err != nil {
		return nil, refusal("the body must be one JSON object, or empty")
	}

	f := fields{}
	for name, value := range values {
		var unquoted string
		if json.Unmarshal(value, &unquoted) != nil {
			unquoted = string(value)
		}
		if unquoted != "" {
			f[name] = unquoted
		}
	}
	return f, nil
}

// requireOff refuses a setting that no keyset offers, unless it is false or zero.
func (f fields) requireOff(name, advice string) error {
	value := cmp.Or(f[name], "false")
	if on, err := strconv.ParseBool(value); err == nil && !on {
		return nil
	}
	if period, err := time.ParseDuration(value); err == nil && period == 0 {
		return nil
	}
	return refusal("leave out " + name + ": " + advice)
}

func (f fields) checkNotExportable() error {
	const advice = "no node has the whole key; use datakey for a key that the application may hold"
	return cmp.Or(f.requireOff("exportable", advice), f.requireOff("allow_plaintext_backup", advice))
}

// symmetricTypes are the key types of Vault and OpenBao that only encrypt, and those that the agent reports.
var symmetricTypes = []string{"aes256-gcm96", "aes128-gcm96", "chacha20-poly1305", "xchacha20-poly1305", "tae1", "tae3"}

// checkNewKey refuses a key that a keyset cannot replace. Like an agent that may create keys, it ignores
// derived and auto_rotate_period.
func (f fields) checkNewKey() error {
	if kind, given := f["type"]; given && !slices.Contains(symmetricTypes, kind) {
		return refusal("leave out type, or keep this key in Vault: a keyset only encrypts, and can stand for " + strings.Join(symmetricTypes, ", "))
	}
	return cmp.Or(f.checkNotExportable(),
		f.requireOff("convergent_encryption", "encryption is always randomized; to search values, use an encrypted column (docs/columns.md)"))
}

// keySettings checks a change of a key's settings. It returns the first epoch that is to decrypt, or 0 if that stays.
func (f fields) keySettings() (first uint16, err error) {
	err = cmp.Or(f.checkNotExportable(),
		f.requireOff("min_encryption_version", "only the latest version encrypts anyway"),
		f.requireOff("auto_rotate_period", "the operators set the period for all keys; call rotate in a test"))
	value, given := f["min_decryption_version"]
	if err != nil || !given {
		return 0, err
	}

	version, err := strconv.ParseUint(value, 10, 16)
	if err != nil {
		return 0, refusal("min_decryption_version must be a whole number from 1 to the key's latest version")
	}
	return max(uint16(version), 1), nil // Vault takes 0 for 1
}
