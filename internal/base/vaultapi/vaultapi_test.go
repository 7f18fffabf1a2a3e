package vaultapi

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/url"
	"strconv"
	"strings"
	"testing"
)

func TestIsKeyName(t *testing.T) {
	longest := strings.Repeat("a", MaxKeyName)
	for name, want := range map[string]bool{
		"a": true, "_My.key-1": true, longest: true,
		"": false, "a-": false, ".a": false, "a/b": false, "a\n": false, `a"b`: false, longest + "a": false,
	} {
		if IsKeyName(name) != want {
			t.Errorf("%.20q: want %v", name, want)
		}
	}
}

func TestParseFields(t *testing.T) {
	for body, want := range map[string]string{
		"":                                       "map[]",
		" \r\n":                                  "map[]",
		"null":                                   "map[]",
		"\xff\xfe{\x00}\x00":                     "map[]",
		"\ufeff{\"a\":1}\r\n":                    "map[a:1]",
		`{"a":"\u0031","b":null,"c":"","d":[1]}`: "map[a:1 c: d:[1]]",
		`{} {}`:                                  errBody.Error(),
		`[]`:                                     errBody.Error(),
		`a=1`:                                    errBody.Error(),
	} {
		fields, err := ParseFields([]byte(body))
		got := fmt.Sprint(fields)
		if err != nil {
			got = err.Error()
		}
		if got != want {
			t.Errorf("%q: got %s, want %s", body, got, want)
		}
	}
}

func describe[T any](value T, ok bool) string {
	if !ok {
		return "-"
	}
	return fmt.Sprint(value)
}

// Each row has a text as a flag, an integer and a duration.
func TestValues(t *testing.T) {
	for text, want := range map[string]string{
		"":      "false 0 0",
		"0":     "false 0 0",
		"1":     "true 1 1",
		"false": "false 0 -",
		"F":     "false - -",
		"+2":    "- 2 2",
		"0x10":  "- 16 -",
		"1.0":   "- - -",
		"0.5s":  "- - 0",
		"720h":  "- - 2592000",
		"30d":   "- - 2592000",
		"1.5d":  "- - -",
		"1h30m": "- - 5400",

		"9223372036854775807d": "- - -",
	} {
		got := describe(ParseBool(text)) + " " + describe(ParseInt(text)) + " " + describe(ParseSeconds(text))
		if got != want {
			t.Errorf("%q: got %s, want %s", text, got, want)
		}
	}
}

func TestPage(t *testing.T) {
	for query, want := range map[string]string{
		"":                  "b d f",
		"limit=2":           "b d",
		"limit=0":           "b d f",
		"limit=-1&after=":   "b d f",
		"after=b":           "d f",
		"after=c&limit=1":   "d",
		"after=f":           "",
		"limit=99999999999": "b d f",
		"limit=two":         "limit must be a whole number",
	} {
		values, err := url.ParseQuery(query)
		if err != nil {
			t.Fatal(err)
		}
		page, err := ParsePage(values)
		rest := page.Rest([]string{"b", "d", "f"})
		got := strings.Join(rest[:min(page.Limit, len(rest))], " ")
		if err != nil {
			got = err.Error()
		}
		if got != want {
			t.Errorf("%s: got %q, want %q", query, got, want)
		}
	}
}

// A field keeps its value when it is written as the vault command would, or as a key's metadata would.
func FuzzFields(f *testing.F) {
	f.Add([]byte(`{"a":"30d","b":true,"c":"0x10","d":null}`))
	f.Fuzz(func(t *testing.T, body []byte) {
		fields, err := ParseFields(body)
		if err != nil {
			return
		}
		quoted, err := json.Marshal(fields)
		if err != nil {
			t.Fatal(err)
		}
		if again, err := ParseFields(quoted); err != nil || !maps.Equal(again, fields) {
			t.Errorf("got %q, and then %q, %v", fields, again, err)
		}

		for _, text := range fields {
			for _, parse := range []func(string) (int64, bool){ParseInt, ParseSeconds} {
				value, ok := parse(text)
				if again, _ := parse(strconv.FormatInt(value, 10)); ok && again != value {
					t.Errorf("%q: got %d, and then %d", text, value, again)
				}
			}
		}
	})
}
