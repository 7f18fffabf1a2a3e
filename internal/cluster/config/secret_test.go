package config

import (
	"strings"
	"testing"
)

// Whoever writes a passphrase where the path of its file belongs does not find it in the log.
func TestNoPassphraseInErrors(t *testing.T) {
	for _, text := range []string{
		"version: 1\npassphrase: hunter2",
		"version: 1\npassphrase: {hunter2}",
		"version: 1\npassphrase:\n  hunter2:",
		"version: 1\npassphrase: {my hunter2 x}",
		"version: 1\npassphrase: *hunter2",
		"version: 1\npassphrase: !hunter2",
		"version: 1\npassphrase: !hunter2 a",
		"version: 1\npassphrase: [hunter2]",
		"version: 1\npassphrase: |\n  hun\n  ter2",
		"version: 1\npassphrase: \"hun\\nhunter2\"",
		"version: 1\npassphrase: hunter2: x",
		"version: 1\npassphrase: &hunter2",
		"version: 1\npassphrase: @hunter2",
		"version: 1\npassphrase: %hunter2",
		"version: 1\npassphrase: `hunter2",
		"version: 1\npassphrase:\n  file: [hunter2]",
		"version: 1\npassphrase:\n  file: {hunter2: a}",
		"version: 1\npassphrase: {hunter2, hunter2}",
		"version: 1\npassphrase=hunter2",
		"version: 1\npassphrase hunter2",
		"version: 1\npassphrase:hunter2",
	} {
		_, err := LoadNode(write(t, text), nil)
		if err != nil && (strings.Contains(err.Error(), "hunt") || strings.Contains(err.Error(), "hun\n")) {
			t.Errorf("%q: %v", text, err)
		}
	}
}

// A private key that stands where its path should is not printed.
func TestNoKeyInErrors(t *testing.T) {
	key := clientKeyPrefix + strings.Repeat("5e", 32)
	c, err := LoadClient(write(t, "version: 1\ncluster: c.yaml\nkey_file: "+key), nil)
	if err == nil {
		_, err = LoadClientKey(c.KeyFile)
	}
	if err == nil || strings.Contains(err.Error(), "5e5e") {
		t.Errorf("%v", err)
	}
}

// Errors do not repeat what a variable holds: it may be a secret that belongs in another one.
func TestNoVariableInErrors(t *testing.T) {
	for _, name := range []string{"LOG_LEVEL", "OPS", "NAME", "MIN_EPOCH_AGE", "LIMITS_WORKERS", "AUDIT_OFF", "LISTEN"} {
		if _, err := LoadNode(write(t, nodeFile), []string{"TAE_NODE_" + name + "=Hunter2!"}); err != nil && strings.Contains(err.Error(), "unter2") {
			t.Errorf("%s: %v", name, err)
		}
	}
}
