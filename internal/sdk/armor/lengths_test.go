package armor

import (
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/tae/tae/internal/testing/armortest"
)

// moveTo rewrites the document of one object with another, and also returns the document of that.
func moveTo(document func(value string) string, old, next []byte) (got, want string, err error) {
	doc := document("vault:v9:" + base64.StdEncoding.EncodeToString(old))
	objects, err := Scan(strings.NewReader(doc))
	if err == nil {
		got, _, err = rewrite(doc, objects, func([]byte) []byte { return next })
	}
	return got, document("vault:v10:" + base64.StdEncoding.EncodeToString(next)), err
}

func TestRewriteCorrectsLengths(t *testing.T) {
	php := armortest.PHPString
	quote := func(s string) string {
		b, _ := json.Marshal(s)
		return strings.NewReplacer("/", `\/`, "é", `\u00e9`, "🔑", `\ud83d\udd11`).Replace(string(b))
	}
	array := func(v string) string {
		return `a:2:{` + php("k") + php(v) + php(`"é🔑"`) + php("é "+v+" and "+v) + `}`
	}
	for name, document := range map[string]func(string) string{
		"array":            array,
		"serialized twice": func(v string) string { return php(array(v)) + php(v) },
		"JSON in PHP":      func(v string) string { return php(`{"k":` + quote(v) + `}`) },
		"PHP in JSON":      func(v string) string { return quote(php(array(v))) },
		"JSON, PHP, JSON":  func(v string) string { return quote(quote(php(`[` + quote(v) + `]`))) },
		"CSV":              func(v string) string { return `1,"` + strings.ReplaceAll(php(array(v)), `"`, `""`) + "\"\n" },
		"class": func(v string) string {
			return fmt.Sprintf(`O:1:"A":1:{s:1:"a";C:1:"B":%d:{%s}}`, len(array(v)), array(v))
		},
		"long": func(v string) string {
			return strings.Repeat(php("x"), 9000) + php(strings.Repeat(".", 99_000)+v+strings.Repeat(".", 70_000)) + php(v)
		},
		"Redis":          func(v string) string { return fmt.Sprintf("*2\r\n$1\r\nk\r\n$%d\r\n%s\r\n", len(php(v)), php(v)) },
		"no length":      func(v string) string { return "12:30:" + v + "\n7:" + v },
		"broken earlier": func(v string) string { return `s:2:"abc";` + php(v) },
	} {
		for _, sizes := range [][2]int{{600, 600}, {600, 700}, {700, 600}} { // across 1000 characters
			if got, want, err := moveTo(document, sample(9, sizes[0]), sample(10, sizes[1])); err != nil || got != want {
				t.Errorf("%s, %v: %v\n%.300s\n%.300s", name, sizes, err, got, want)
			}
		}
	}
}

func TestRewriteRefusesToBreakLengths(t *testing.T) {
	for name, document := range map[string]func(string) string{
		"netstring":   func(v string) string { return fmt.Sprintf("%d:%s,", len(v), v) },
		"MessagePack": func(v string) string { return "\x81\xa1k\xda" + string([]byte{byte(len(v) >> 8), byte(len(v))}) + v },
		"wrong count": func(v string) string { return fmt.Sprintf(`s:%d:"%s";`, len(v)-1, v) },
		"cut short":   func(v string) string { return `s:5000:"` + v },
		"too long":    func(v string) string { return fmt.Sprintf(`s:%d:"%s`, maxCounted+1, v) },
	} {
		if _, _, err := moveTo(document, sample(9, 1500), sample(10, 1500)); !errors.Is(err, ErrEmbedded) {
			t.Errorf("%s: %v", name, err)
		}
	}
}
