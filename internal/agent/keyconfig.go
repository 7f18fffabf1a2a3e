package agent

import (
	"context"
	"fmt"
	"net/http"

	"github.com/tae/tae/internal/base/vaultapi"
)

// KeyTypes are the values of Config.KeyType: those of Vault's types that only encrypt, as a keyset does.
var KeyTypes = []string{"aes256-gcm96", "aes128-gcm96", "chacha20-poly1305"}

// configureKey succeeds if the key has the requested settings already. Terraform sends them
// with every key that it creates.
func (a *Agent) configureKey(ctx context.Context, c *call) answer {
	requested, err := vaultapi.ParseFields(c.body)
	if err != nil {
		return answer{err: errOperatorsOnly}
	}
	described, err := a.describeKey(ctx, c.PathValue("name"))
	if err != nil && statusOf(err) == http.StatusBadRequest {
		return answer{err: errOperatorsOnly}
	}
	if err == nil {
		err = described.checkUnchanged(requested)
	}
	if err != nil {
		return answer{err: err}
	}
	return ok(described.Name, described)
}

// checkUnchanged compares values, however they are spelled. It ignores unknown fields, as Vault does.
func (k key) checkUnchanged(requested vaultapi.Fields) error {
	for _, s := range []struct {
		name    string
		present any
		matches func(text string) bool
	}{
		{"allow_plaintext_backup", k.Backup, means(k.Backup, vaultapi.ParseBool)},
		{"auto_rotate_period", k.AutoRotate, means(int64(k.AutoRotate), vaultapi.ParseSeconds)},
		{"deletion_allowed", k.Deletable, means(k.Deletable, vaultapi.ParseBool)},
		{"exportable", k.Exportable, means(k.Exportable, vaultapi.ParseBool)},
		{"min_decryption_version", k.MinDecrypt, means(int64(k.MinDecrypt), vaultapi.ParseMinDecryption)},
		{"min_encryption_version", k.MinEncrypt, means(int64(k.MinEncrypt), vaultapi.ParseInt)},
	} {
		text, given := requested[s.name]
		if given && !s.matches(text) {
			return fmt.Errorf("%w; %s is %v, and the request must leave it so", errOperatorsOnly, s.name, s.present)
		}
	}
	return nil
}

// means returns a function that reports whether a text stands for a value.
func means[T comparable](want T, parse func(string) (T, bool)) func(text string) bool {
	return func(text string) bool {
		value, ok := parse(text)
		return ok && value == want
	}
}
