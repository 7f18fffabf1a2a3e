package main

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/tae/tae/internal/base/bulk"
	"github.com/tae/tae/internal/cli"
)

// keysetNotes prints a destruction's notes and warnings: at once, or for many keysets in groups at flush.
type keysetNotes struct {
	c               *cobra.Command
	grouped         bool
	notes, warnings []bulk.Note
}

func newKeysetNotes(c *cobra.Command, keysets int) *keysetNotes {
	return &keysetNotes{c: c, grouped: keysets > bulk.Many}
}

// heading says which keyset the next lines concern. Grouped ones say so themselves.
func (n *keysetNotes) heading(keyset string) {
	if !n.grouped {
		n.notef(keyset, "keyset %s", keyset)
	}
}

func (n *keysetNotes) notef(keyset, format string, args ...any) {
	n.add(&n.notes, keyset, fmt.Sprintf(format, args...))
}

func (n *keysetNotes) warnf(keyset, format string, args ...any) {
	n.add(&n.warnings, keyset, fmt.Sprintf(format, args...))
}

func (n *keysetNotes) add(list *[]bulk.Note, keyset, text string) {
	if prefix := "keyset " + keyset; n.grouped && !strings.HasPrefix(text, prefix) {
		text = prefix + ": " + text
	}
	*list = append(*list, bulk.Note{Keyset: keyset, Text: text})
	if !n.grouped {
		n.flush()
	}
}

func (n *keysetNotes) flush() {
	for _, text := range bulk.Group(n.notes, "`tae-node keyset list` shows every keyset's epochs and archives") {
		fmt.Fprintln(cli.Notes(n.c), text)
	}
	for _, text := range bulk.Group(n.warnings, "`tae-node keyset usage NAME` shows what still uses a keyset") {
		printWarning(n.c, text)
	}
	n.notes, n.warnings = nil, nil
}
