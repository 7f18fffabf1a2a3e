package columncmd

import (
	"database/sql/driver"
	"fmt"
	"reflect"
	"strings"
	"testing"

	"github.com/tae/tae/column"
)

func render(conditions []column.Condition) string {
	var parts []string
	for _, c := range conditions {
		part := `"` + strings.ReplaceAll(c.Column, `"`, `""`) + `" ` + string(c.Op)
		if c.Value != nil {
			part += " " + renderValue(c.Value)
		}
		parts = append(parts, part)
	}
	return strings.Join(parts, " AND ")
}

func renderValue(value driver.Value) string {
	switch v := value.(type) {
	case string:
		return "'" + strings.ReplaceAll(v, "'", "''") + "'"
	case []byte:
		return fmt.Sprintf("x'%x'", v)
	case []driver.Value:
		var items []string
		for _, item := range v {
			items = append(items, renderValue(item))
		}
		return "(" + strings.Join(items, ", ") + ")"
	}
	return fmt.Sprint(value)
}

var conditions = map[string]string{
	"n between -3 And 9":                      `"n" >= -3 AND "n" <= 9`,
	"größe>=-1.50\r\nand\u00a0d<2024-01-31":   `"größe" >= -1.50 AND "d" < '2024-01-31'`,
	`"a ""b"='O''Neil; --' and x is not null`: `"a ""b" = 'O''Neil; --' AND "x" IS NOT NULL`,
	"x IS NULL and y = '' and z = TRUE":       `"x" IS NULL AND "y" = '' AND "z" = true`,
	"":                                        "expected a column name at the end",
	"n between 3":                             `column "n": expected AND at the end`,
	"n = 1 or 1 = 1":                          `expected AND or the end, found "or"`,
	"n = 1; drop table t":                     `found ";"`,
	"n = 1,000":                               `found ","`,
	"n != 1":                                  `"n" <> 1`,
	"n in(1,'a',X'0aFF') and m<>x''":          `"n" IN (1, 'a', x'0aff') AND "m" <> x''`,
	"n in ()":                                 `found ")"`,
	"n in (1":                                 "closing parenthesis at the end",
	"n = x'abc'":                              `digits, found "x'abc'"`,
	"n = null":                                `found "null"`,
	"n = 'open":                               `found "'"`,
	"n = ‘typographic’":                       `'single quotes', found "‘"`,
	strings.Repeat("n=1 and ", 100) + "n = 1": "more than 100 conditions",
}

func TestParseWhere(t *testing.T) {
	for text, want := range conditions {
		got, err := parseWhere(text)
		if render(got) != want && (err == nil || !strings.HasSuffix(err.Error(), want)) {
			t.Errorf("%q: got %s, %v; want %s", text, render(got), err, want)
		}
	}
}

func FuzzParseWhere(f *testing.F) {
	for text := range conditions {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		first, err := parseWhere(text)
		if err != nil || len(first) > maxConditions {
			return
		}
		if second, err := parseWhere(render(first)); err != nil || !reflect.DeepEqual(first, second) {
			t.Errorf("%q: %v became %v, %v", text, first, second, err)
		}
	})
}
