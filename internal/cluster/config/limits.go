package config

import (
	"bytes"
	"fmt"
	"strings"
)

// The limits of the inputs, which docs/reference/inputs.md lists.
const (
	maxYAML          = 8 << 20 // bytes of a file
	maxIndicators    = 500_000 // see checkIndicators
	maxExpanded      = 1_000_000
	maxTagDirectives = 64
	maxMergeDepth    = 64
	maxValue         = 4096 // bytes of a key, a value or an environment variable
	maxAddrs         = 64   // of one node
	maxProblems      = 5    // reported for one file
	maxWarnings      = 20   // likewise
	maxTold          = 1024 // files whose warnings are not repeated
	maxQuoted        = 80   // bytes of a name in a message
	maxKeyFile       = 64 << 10
	maxPassphrase    = 8 << 20 // a file of random bytes may serve as one
)

// checkIndicators bounds the memory of the YAML parser, which builds the whole tree at
// about 200 bytes a node and has no limit of its own. Each structural character introduces
// at most two nodes.
func checkIndicators(text []byte) error {
	if bytes.Count(text, []byte("%TAG")) > maxTagDirectives { // the parser compares every pair
		return fmt.Errorf("more than %d %%TAG directives", maxTagDirectives)
	}
	count := 0
	for i, c := range text {
		listItem := i > 0 && text[i-1] == '-' && (c <= ' ' || c > '~')
		if listItem || strings.IndexByte(":,?[{", c) >= 0 {
			count++
		}
	}
	if count > maxIndicators {
		return fmt.Errorf("too many entries: the limit is %d structural characters (: , - ? [ {)", maxIndicators)
	}
	return nil
}

// shorten bounds a name from a file for use in a message.
func shorten(name string) string {
	if len(name) <= maxQuoted {
		return name
	}
	return strings.ToValidUTF8(name[:maxQuoted], "") + "..."
}
