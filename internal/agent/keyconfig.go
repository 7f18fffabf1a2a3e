package agent

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
)

// KeyTypes are the values of Config.KeyType: those of Vault's types that only encrypt, as a keyset does.
var KeyTypes = []string{"aes256-gcm96", "aes128-gcm96", "chacha20-poly1305"}

// configureKey succeeds if the key has the requested settings already. Terraform sends them
// with every key that it creates.
func (a *Agent) configureKey(ctx context.Context, c *call) answer {
	var requested map[string]json.RawMessage
	if json.Unmarshal(c.body, &requested) != nil {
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

// checkUnchanged ignores unknown fields, as Vault does. A value may be a string, as the vault command sends it.
func (k key) checkUnchanged(requested map[string]json.RawMessage) error {
	present := map[string]string{
		"min_decryption_version": fmt.Sprint(k.MinDecrypt),
		"min_encryption_version": fmt.Sprint(k.MinEncrypt),
		"deletion_allowed":       fmt.Sprint(k.Deletable),
		"exportable":             fmt.Sprint(k.Exportable),
		"allow_plaintext_backup": fmt.Sprint(k.Backup),
		"auto_rotate_period":     fmt.Sprint(k.AutoRotate),
	}
	for _, name := range slices.Sorted(maps.Keys(present)) {
		value, given := requested[name]
		if given && string(value) != "null" && strings.Trim(string(value), `"`) != present[name] {
			return fmt.Errorf("%w; %s is %s, and the request must leave it so", errOperatorsOnly, name, present[name])
		}
	}
	return nil
}
