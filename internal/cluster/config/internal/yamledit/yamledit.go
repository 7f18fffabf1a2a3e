// Package yamledit changes values in a YAML document that people maintain. It keeps
// comments, order and quoting, and expands only the aliases that a change would affect.
package yamledit

import (
	"bytes"
	"slices"

	"go.yaml.in/yaml/v3"
)

// Apply returns text changed from meaning before to meaning after. Both are canonical
// trees, as yaml.Node.Encode produces them. The comments of a deleted entry go with it.
// text is one UTF-8 document with LF line endings.
func Apply(text []byte, before, after *yaml.Node) ([]byte, error) {
	if Equal(before, after) {
		return text, nil
	}
	var d document
	if err := yaml.Unmarshal(text, &d.root); err != nil {
		return nil, err
	}
	lines := bytes.Split(text, []byte("\n"))
	for _, top := range d.root.Content {
		keepBlankLines(top, lines)
		d.update(top, before, after, 0)
	}
	return render(&d.root, indentation(lines))
}

// Equal reports whether two canonical trees have the same content.
func Equal(a, b *yaml.Node) bool {
	return a.Kind == b.Kind && a.Value == b.Value && slices.EqualFunc(a.Content, b.Content, Equal)
}

type document struct{ root yaml.Node }

// flowDepth is the depth from which a new mapping is written on one line.
const flowDepth = 3

func (d *document) update(n, before, after *yaml.Node, depth int) {
	if before != nil && Equal(before, after) {
		return
	}
	if n.Kind == yaml.AliasNode {
		replace(n, n.Alias)
	}
	d.detach(n)
	switch {
	case before == nil || n.Kind != after.Kind || len(n.Content) == 0:
		walk(n, d.detach)
		replace(n, after)
		setStyle(n, depth)
	case n.Kind == yaml.MappingNode:
		d.updateMapping(n, values(before), after, depth)
	default:
		d.updateList(n, before, after, depth)
	}
}

func (d *document) updateMapping(n *yaml.Node, before map[string]*yaml.Node, after *yaml.Node, depth int) {
	missing := values(after)
	var content []*yaml.Node
	for pair := range slices.Chunk(n.Content, 2) {
		name := pair[0].Value
		switch {
		case missing[name] != nil:
			d.update(pair[1], before[name], missing[name], depth+1)
			delete(missing, name)
		case before[name] != nil, name == "<<": // merged entries are written out below
			walk(pair[1], d.detach)
			continue
		}
		content = append(content, pair...)
	}
	for pair := range slices.Chunk(after.Content, 2) {
		if missing[pair[0].Value] != nil {
			value := clone(pair[1])
			setStyle(value, depth+1)
			content = append(content, clone(pair[0]), value)
		}
	}
	n.Content = content
}

// updateList reuses the items that stay, for their comments. A mapping stays if its name does.
func (d *document) updateList(n, before, after *yaml.Node, depth int) {
	walk(n, d.detach)
	content := clone(after).Content
	for i, item := range content {
		if old := slices.IndexFunc(n.Content, func(o *yaml.Node) bool { return Equal(o, item) }); old >= 0 {
			content[i] = n.Content[old]
		} else if old := indexByName(before, item); old >= 0 && len(before.Content) == len(n.Content) {
			content[i] = n.Content[old]
			d.update(content[i], before.Content[old], item, depth+1)
		}
	}
	n.Content = content
}

func indexByName(list, item *yaml.Node) int {
	if item.Kind != yaml.MappingNode {
		return -1
	}
	name := values(item)["name"]
	return slices.IndexFunc(list.Content, func(other *yaml.Node) bool {
		otherName := values(other)["name"]
		return name != nil && otherName != nil && Equal(name, otherName)
	})
}

// detach replaces the aliases of n by copies, before n changes.
func (d *document) detach(n *yaml.Node) {
	if n.Anchor == "" {
		return
	}
	walk(&d.root, func(other *yaml.Node) {
		if other.Alias == n {
			replace(other, n)
		}
	})
	n.Anchor = ""
}

func values(mapping *yaml.Node) map[string]*yaml.Node {
	byKey := map[string]*yaml.Node{}
	for pair := range slices.Chunk(mapping.Content, 2) {
		byKey[pair[0].Value] = pair[1]
	}
	return byKey
}

// replace gives n the value of source, and keeps the comments of n.
func replace(n, source *yaml.Node) {
	c := clone(source)
	c.HeadComment, c.LineComment, c.FootComment = n.HeadComment, n.LineComment, n.FootComment
	*n = *c
}

// clone copies a tree without its anchors and comments.
func clone(n *yaml.Node) *yaml.Node {
	c := &yaml.Node{Kind: n.Kind, Style: n.Style, Tag: n.Tag, Value: n.Value, Alias: n.Alias}
	for _, child := range n.Content {
		c.Content = append(c.Content, clone(child))
	}
	return c
}

// walk visits children first, so it does not enter what visit inserts.
func walk(n *yaml.Node, visit func(*yaml.Node)) {
	for _, child := range n.Content {
		walk(child, visit)
	}
	visit(n)
}
