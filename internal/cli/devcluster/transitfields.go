package devcluster

import (
	"cmp"
	"io"
	"math"
	"slices"
	"strings"

	"github.com/tae/tae/internal/base/vaultapi"
)

// fields are those of an order's body. Like Vault, an order ignores unknown ones. An empty one sets nothing.
type fields vaultapi.Fields

func readFields(body io.Reader) (fields, error) {
	text, err := io.ReadAll(body)
	if err != nil {
		return nil, err
	}
	f, err := vaultapi.ParseFields(text)
	if err != nil {
		return nil, refusal(err.Error())
	}
	return fields(f), nil
}

// requireOff refuses a setting that no keyset offers, unless it is false or zero.
func (f fields) requireOff(name, advice string) error {
	on, isFlag := vaultapi.ParseBool(f[name])
	number, isNumber := vaultapi.ParseInt(f[name])
	seconds, isPeriod := vaultapi.ParseSeconds(f[name])
	if isFlag && !on || isNumber && number == 0 || isPeriod && seconds == 0 {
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
	if kind := f["type"]; kind != "" && !slices.Contains(symmetricTypes, kind) {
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
	value := f["min_decryption_version"]
	if err != nil || value == "" {
		return 0, err
	}

	version, ok := vaultapi.ParseMinDecryption(value)
	if !ok || version > math.MaxUint16 {
		return 0, refusal("min_decryption_version must be a whole number from 1 to the key's latest version")
	}
	return uint16(version), nil
}
