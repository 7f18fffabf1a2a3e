package sqlschema

import (
	"regexp"
	"slices"
	"strings"

	"github.com/tae/tae/internal/base/lazyregexp"
	"github.com/tae/tae/internal/sql/sqltable"
)

const (
	spacePattern = `(\s+|--[^\n]*|/\*(?s:.*?)(?:\*/|$))|`
	tokenPattern = `'(?:[^']|'')*'|"(?:[^"]|"")*"|[\w$[:^ascii:]]+|::|.`
)

var (
	postgresToken = lazyregexp.New(spacePattern + tokenPattern)
	sqliteToken   = lazyregexp.New(spacePattern + "`(?:[^`]|``)*`|" + `\[[^\]]*\]|` + tokenPattern)
)

// A token is a word, a quoted name, a string or a punctuation mark.
type token struct {
	space string // the white space and comments before it
	text  string
	depth int // of parentheses, which themselves count as outside
}

func (t token) is(words ...string) bool {
	return slices.ContainsFunc(words, func(word string) bool { return strings.EqualFold(t.text, word) })
}

// name returns an identifier without its quotes.
func (t token) name() string {
	if len(t.text) < 2 || !strings.Contains("\"`[", t.text[:1]) {
		return t.text
	}
	quote := t.text[len(t.text)-1:]
	return strings.ReplaceAll(t.text[1:len(t.text)-1], quote+quote, quote)
}

// tokens is SQL that the database has already accepted, so splitting it needs no grammar.
type tokens []token

func tokenize(dialect sqltable.Dialect, text string) (all tokens) {
	pattern, end, depth := postgresToken, 0, 0
	if dialect == sqltable.SQLite {
		pattern = sqliteToken
	}
	for _, match := range pattern().FindAllStringSubmatchIndex(text, -1) {
		if match[2] >= 0 {
			continue
		}
		t := token{text[end:match[0]], text[match[0]:match[1]], depth}
		switch t.text {
		case "(":
			depth++
		case ")":
			depth--
			t.depth = depth
		}
		all, end = append(all, t), match[1]
	}
	return all
}

func (s tokens) String() string {
	var b strings.Builder
	for _, t := range s {
		b.WriteString(t.space + t.text)
	}
	return b.String()
}

// at returns an empty token beyond either end.
func (s tokens) at(i int) token {
	if i < 0 || i >= len(s) {
		return token{}
	}
	return s[i]
}

func (s tokens) startsWith(words ...string) bool {
	return len(s) >= len(words) && slices.EqualFunc(s[:len(words)], words, func(t token, word string) bool { return t.is(word) })
}

// find returns the position of a sequence of words outside parentheses, or -1.
func (s tokens) find(words ...string) int {
	for i, t := range s {
		if t.depth == s[0].depth && s[i:].startsWith(words...) {
			return i
		}
	}
	return -1
}

// mentions returns the positions at which one of the names could denote a column.
func (s tokens) mentions(names ...string) (positions []int) {
	for i, t := range s {
		if (token{text: t.name()}).is(names...) && !s.at(i-1).is("::") && !s.at(i+1).is("(", ".") {
			positions = append(positions, i)
		}
	}
	return positions
}

// A list is SQL split at the commas in its first pair of parentheses.
type list struct {
	head, tail tokens // with the parentheses
	items      []tokens
}

// list returns no items unless there is a pair of parentheses.
func (s tokens) list() (l list) {
	open, end := s.find("("), s.find(")")
	if open < 0 || end < open {
		return list{head: s}
	}
	l.head, l.tail = s[:open+1], s[end:]
	for i, start := open+1, open+1; i <= end; i++ {
		if i == end || s[i].is(",") && s[i].depth == s[open].depth+1 {
			l.items, start = append(l.items, s[start:i:i]), i+1
		}
	}
	return l
}

func (l list) String() string {
	items := make([]string, len(l.items))
	for i, item := range l.items {
		items[i] = item.String()
	}
	return l.head.String() + strings.Join(items, ",") + l.tail.String()
}

// containsWord also looks inside strings, which may be dynamic SQL.
func containsWord(text string, words ...string) bool {
	return slices.ContainsFunc(words, func(word string) bool {
		found, _ := regexp.MatchString(`(?i)(^|\W)`+regexp.QuoteMeta(word)+`(\W|$)`, text) // fails only for invalid UTF-8
		return found
	})
}
