package app

import (
	"crypto/sha256"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/base/atomicfile"
	"github.com/tae/tae/internal/cli"
)

// writeBundle stores a receipt or evidence atomically, since a partial file would fail
// every check of its directory.
func writeBundle(name string, bundle []byte) error {
	if err := os.MkdirAll(filepath.Dir(name), 0o700); err != nil {
		return err
	}
	return atomicfile.WriteBytes(name, bundle, atomicfile.Options{NoFollow: true})
}

// KeepReceipts writes receipts into a directory, one file for each. A missing receipt is
// only a warning, since the operation itself has succeeded.
func KeepReceipts(dir string, stderr io.Writer) client.Option {
	return client.WithReceipts(func(r client.NodeReceipt) {
		if r.Err != nil {
			cli.Warnf(stderr, "incomplete receipt for %d requests: %v", r.Count, r.Err)
		}
		if r.Bundle == nil {
			return
		}
		// With a shorter hash in the name, a node could have an earlier receipt replaced.
		sum := sha256.Sum256(r.Bundle)
		name := filepath.Join(dir, fmt.Sprintf("%s-%x.receipt", r.Node, sum[:16]))
		if err := writeBundle(name, r.Bundle); err != nil {
			cli.Warnf(stderr, "cannot save the receipt of node %s: %v", r.Node, err)
		}
	})
}
