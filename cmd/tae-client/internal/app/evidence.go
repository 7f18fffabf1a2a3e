package app

import (
	"crypto/sha256"
	"fmt"
	"io"
	"path/filepath"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/cli"
)

// KeepEvidence writes evidence of lies into a directory, one file for each lie.
func KeepEvidence(dir string, stderr io.Writer) client.Option {
	return client.WithEvidence(func(e client.Evidence) {
		if dir == "" {
			cli.Warnf(stderr, "node %s sent an invalid response: %s; run again with --evidence DIR to save the evidence", e.Node, e.Reason)
			return
		}
		sum := sha256.Sum256(e.Bundle)
		name := filepath.Join(dir, fmt.Sprintf("%s-%x.evidence", e.Node, sum[:6]))
		if err := writeBundle(name, e.Bundle); err != nil {
			cli.Warnf(stderr, "node %s sent an invalid response: %s; cannot save the evidence: %v", e.Node, e.Reason, err)
			return
		}
		cli.Warnf(stderr, "node %s sent an invalid response: %s; evidence in %s", e.Node, e.Reason, name)
	})
}
