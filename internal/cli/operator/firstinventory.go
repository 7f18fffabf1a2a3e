package operator

import (
	"fmt"
	"strings"
)

// firstInventory returns a text with an inventory that has one store for each writer. Names of keysets and
// clients need no escapes, but some would not be text in YAML without their quotes.
func firstInventory(keyset string, writers []string) string {
	var text strings.Builder
	text.WriteString("An inventory to start from, with path, db or s3 for each place that has objects:\n\n")
	fmt.Fprintf(&text, "version: 1\nkeyset: %q\nstores:\n", keyset)
	for _, writer := range writers {
		fmt.Fprintf(&text, "  - {name: %q, path: DIRECTORY, writers: [%[1]q]}\n", writer)
	}
	if len(writers) == 0 {
		text.WriteString("  - {name: files, path: DIRECTORY, writers: [CLIENT]}\n")
	}
	text.WriteString("\nLeave out a program that keeps its own key; see docs/rotation.md#programs-that-keep-their-own-key.\n")
	return text.String()
}
