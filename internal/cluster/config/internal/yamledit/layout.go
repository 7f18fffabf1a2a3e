package yamledit

import (
	"bytes"
	"errors"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/tae/tae/internal/base/lazyregexp"
)

func isBlock(n *yaml.Node) bool { return len(n.Content) > 0 && n.Style&yaml.FlowStyle == 0 }

func setStyle(n *yaml.Node, depth int) {
	if n.Kind == yaml.MappingNode && depth >= flowDepth {
		n.Style = yaml.FlowStyle
	}
	for _, child := range n.Content {
		setStyle(child, depth+1)
	}
}

// indentation returns that of the first indented line.
func indentation(lines [][]byte) int {
	for _, line := range lines {
		if rest := bytes.TrimLeft(line, " "); len(rest) > 0 && len(rest) < len(line) && rest[0] != '#' {
			return len(line) - len(rest)
		}
	}
	return 2
}

// keepBlankLines makes a blank line between entries part of the next one's comment, since
// the parser drops it.
func keepBlankLines(n *yaml.Node, lines [][]byte) {
	if n.Kind != yaml.MappingNode || !isBlock(n) {
		return
	}
	for pair := range slices.Chunk(n.Content, 2) {
		key := pair[0]
		above := key.Line - 2
		if key.HeadComment != "" {
			above -= 1 + strings.Count(key.HeadComment, "\n")
		}
		if key != n.Content[0] && above >= 0 && above < len(lines) && len(bytes.TrimSpace(lines[above])) == 0 {
			key.HeadComment = "\n" + key.HeadComment
		}
		keepBlankLines(pair[1], lines)
	}
}

// prepareMapping works around the encoder, which prints the tag of a merge key, and expects
// a line comment at the key of a block but at any other value.
func prepareMapping(n *yaml.Node) {
	if n.Kind != yaml.MappingNode {
		return
	}
	for pair := range slices.Chunk(n.Content, 2) {
		key, value := pair[0], pair[1]
		if key.Tag == "!!merge" {
			key.Tag = ""
		}
		comment := strings.TrimSpace(key.LineComment + " " + value.LineComment)
		key.LineComment, value.LineComment = "", comment
		switch {
		case isBlock(value) && value.Anchor != "": // the anchor must follow the key
			first := value.Content[0]
			first.HeadComment, value.LineComment = strings.TrimSpace(comment+"\n"+first.HeadComment), ""
		case isBlock(value):
			key.LineComment, value.LineComment = comment, ""
		case value.Kind == yaml.MappingNode:
			value.Style = yaml.FlowStyle
		}
	}
}

var blankLines = lazyregexp.New(`\n( *\n)+`)

func render(root *yaml.Node, indent int) ([]byte, error) {
	walk(root, prepareMapping)
	var out bytes.Buffer
	encoder := yaml.NewEncoder(&out)
	encoder.SetIndent(indent)
	err := errors.Join(encoder.Encode(root), encoder.Close())
	return blankLines().ReplaceAll(out.Bytes(), []byte("\n\n")), err
}
