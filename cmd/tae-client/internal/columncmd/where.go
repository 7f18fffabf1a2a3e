package columncmd

import (
	"database/sql/driver"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/tae/tae/column"
	"github.com/tae/tae/internal/base/lazyregexp"
)

const maxConditions = 100

// A token is quoted text, a quoted name, an operator or a word. Anything else, such as an
// unclosed or typographic quote, is a token of one character that no rule accepts.
var (
	token   = lazyregexp.New(`[xX]'[[:xdigit:]]*'|'(?:[^']|'')*'|"(?:[^"]|"")*"|[<>=!]+|[\pL\pM\pN_$.:+-]+|[^\s\pZ]`)
	name    = lazyregexp.New(`^[\pL_][\pL\pM\pN_$]*$`)
	literal = lazyregexp.New(`^[-+.]*\d[\d.:TZ+-]*$`)
	decimal = lazyregexp.New(`^[-+]?\d*\.?\d*$`)
)

type parser struct {
	tokens     []string
	conditions []column.Condition
}

// parseWhere parses up to 100 conditions joined by AND: C = V (or <>, !=, <, <=, >, >=),
// C IN (V, ...), C BETWEEN V AND W, and C IS [NOT] NULL. Integers become int64, other
// numbers json.Number, dates strings, and x'00ff' bytes.
func parseWhere(text string) ([]column.Condition, error) {
	p := parser{tokens: token().FindAllString(text, -1)}
	for range maxConditions {
		subject, ok := p.quoted(`"`)
		if !ok {
			if !name().MatchString(p.peek()) {
				return nil, p.expected("a column name")
			}
			subject = p.next()
		}
		err := p.predicate(subject)
		if err == nil && len(p.tokens) == 0 {
			return p.conditions, nil
		}
		if err == nil && !p.accept("and") {
			err = p.expected("AND or the end")
		}
		if err != nil {
			return nil, fmt.Errorf("condition on column %q: %w", subject, err)
		}
	}
	return nil, fmt.Errorf("more than %d conditions", maxConditions)
}

func (p *parser) predicate(subject string) error {
	switch {
	case p.accept("between"):
		if err := p.comparison(subject, column.Ge); err != nil {
			return err
		}
		if !p.accept("and") {
			return p.expected("AND")
		}
		return p.comparison(subject, column.Le)
	case p.accept("in"):
		return p.list(subject)
	case p.accept("<>"), p.accept("!="):
		return p.comparison(subject, column.Ne)
	case p.accept("is"):
		op := column.IsNull
		if p.accept("not") {
			op = column.NotNull
		}
		if !p.accept("null") {
			return p.expected("NULL")
		}
		p.conditions = append(p.conditions, column.Condition{Column: subject, Op: op})
		return nil
	case slices.Contains([]column.Op{column.Eq, column.Lt, column.Le, column.Gt, column.Ge}, column.Op(p.peek())):
		return p.comparison(subject, column.Op(p.next()))
	}
	return p.expected("=, <>, <, <=, >, >=, IN, BETWEEN or IS [NOT] NULL")
}

func (p *parser) comparison(subject string, op column.Op) error {
	value, err := p.value()
	p.conditions = append(p.conditions, column.Condition{Column: subject, Op: op, Value: value})
	return err
}

func (p *parser) list(subject string) error {
	if !p.accept("(") {
		return p.expected("a list in parentheses")
	}
	var values []driver.Value
	for more := true; more; more = p.accept(",") {
		value, err := p.value()
		if err != nil {
			return err
		}
		values = append(values, value)
	}
	if !p.accept(")") {
		return p.expected("a comma or a closing parenthesis")
	}
	p.conditions = append(p.conditions, column.Condition{Column: subject, Op: column.In, Value: values})
	return nil
}

func (p *parser) value() (driver.Value, error) {
	switch text, isText := p.quoted("'"); {
	case isText:
		return text, nil
	case p.accept("true"):
		return true, nil
	case p.accept("false"):
		return false, nil
	case strings.HasPrefix(strings.ToLower(p.peek()), "x'"):
		if len(p.peek())%2 == 0 {
			return nil, p.expected("an even number of hexadecimal digits")
		}
		return hex.DecodeString(strings.Trim(p.next(), "xX'"))
	case !literal().MatchString(p.peek()):
		return nil, p.expected("a number, a date or text in 'single quotes'")
	}
	text := p.next()
	if number, err := strconv.ParseInt(text, 10, 64); err == nil {
		return number, nil
	}
	if decimal().MatchString(text) {
		return json.Number(text), nil
	}
	return text, nil
}

func (p *parser) peek() string {
	if len(p.tokens) == 0 {
		return ""
	}
	return p.tokens[0]
}

func (p *parser) next() (text string) {
	text, p.tokens = p.tokens[0], p.tokens[1:]
	return text
}

func (p *parser) accept(keyword string) bool {
	return strings.EqualFold(p.peek(), keyword) && p.next() != ""
}

func (p *parser) quoted(quote string) (string, bool) {
	if len(p.peek()) < 2 || !strings.HasPrefix(p.peek(), quote) {
		return "", false
	}
	text := p.next()
	return strings.ReplaceAll(text[1:len(text)-1], quote+quote, quote), true
}

func (p *parser) expected(what string) error {
	if len(p.tokens) == 0 {
		return fmt.Errorf("expected %s at the end", what)
	}
	return fmt.Errorf("expected %s, found %.40q", what, p.peek())
}
