package tabular

import (
	"strings"

	"golang.org/x/text/currency"

	"github.com/tae/tae/internal/base/lazyregexp"
)

var (
	// sign, unit, sign and digits, unit; accounting formats have a dash for zero
	withUnit      = lazyregexp.New(`^([-+]?) *(\pL+\.|[\pL\p{Sc}%]*) *([-+]?[.,]?\d(?:[\d., ]*\d)?|-) *([\pL\p{Sc}%]*|\pL+\.)$`)
	inParentheses = lazyregexp.New(`^([^\d()]*)\(([^()]+)\)([^\d()]*)$`)
	symbol        = lazyregexp.New(`^(?:%|(?:US|CA?|AU?|NZ|HK|MX|NT|R|S)\$|\p{Sc}|(?:[Kk]r|Fr|Rs|Rp|zł|Kč|Ft|lei|руб|грн)\.?|円|元)$`)
)

// cutUnit separates a currency or percent sign from a number, and turns (5) into -5 and
// the dash of an accounting format into 0. Other text stays, since a word such as k or Mio
// may scale the number.
func cutUnit(text string) (number, unit string) {
	if text != "-" && strings.Trim(text, "0123456789.,-") == "" {
		return text, ""
	}
	m := withUnit().FindStringSubmatch(inParentheses().ReplaceAllString(typography.Replace(text), "-$1$2$3"))
	if m == nil || m[2] != "" && m[4] != "" {
		return text, ""
	}
	switch number, unit = m[1]+m[3], strings.TrimSpace(m[2]+m[4]); {
	case unit != "" && !isUnit(unit):
		return text, ""
	case number == "-":
		number = "0"
	}
	return number, unit
}

func isUnit(text string) bool {
	if symbol().MatchString(text) {
		return text != "¢"
	}
	_, err := currency.ParseISO(text)
	return err == nil && text == strings.ToUpper(text)
}
