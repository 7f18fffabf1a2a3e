package agent

import (
	"encoding/json"
	"slices"
	"strings"
)

// An RSA key of Vault's has two paddings, and a ciphertext does not say which one it has. The agent passes no
// padding_scheme on to Vault: what it has had Vault encrypt so far has the default, and would no longer decrypt.
const paddingWarning = "ignored padding_scheme: Vault was asked for its default padding, oaep, which is the only one that can be migrated"

// asksForOtherPadding reports whether a field of a request selects a padding other than Vault's default.
func asksForOtherPadding(name string, value json.RawMessage) bool {
	isPadding := slices.Contains(vaultOnlyFields, name) && strings.HasSuffix(name, "padding_scheme")
	return isPadding && !slices.Contains([]string{`"oaep"`, `""`, "null"}, string(value))
}

// warnOfPadding adds paddingWarning if an item goes to Vault without the padding that was asked for.
func (r *request) warnOfPadding(b *bodyFields) {
	for i := range r.items {
		asked := b.otherPadding || r.batch && (*b.BatchInput)[i].otherPadding
		if asked && r.items[i].foreign != nil {
			r.warnings = append(r.warnings, paddingWarning)
			return
		}
	}
}
