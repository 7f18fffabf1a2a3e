package config

import (
	"strings"
	"testing"
)

func TestInvalidExpiry(t *testing.T) {
	for expires, want := range map[string]string{
		"{decrpyt: 2030-01-01T00:00:00Z}": "clients.a.k.expires.decrpyt: this entry grants no such right",
		"{decrypt: 2030-01-01 00:00:00}":  "with a zone",
		"{decrypt: }":                     "with a zone",
		"2030-01-01T00:00:00Z":            "expected settings",
	} {
		file := fileWith(t, "version: 1\nclients: {a: {k: {decrypt: true, expires: "+expires+"}}}")
		if _, err := LoadPolicy(file, &Cluster{Clients: map[string]PublicKey{"a": {1}}}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", expires, err)
		}
	}
}
