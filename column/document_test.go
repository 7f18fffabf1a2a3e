package column

import "testing"

func TestSameDocument(t *testing.T) {
	for _, c := range []struct {
		a, b string
		same bool
	}{
		{`{"b":[1,null],"a":"\u00e9"}`, ` {"a": "é", "b": [1, null]}`, true},
		{`[1e2, -0, 1.50]`, `[100, 0, 1.5]`, true},
		{`{"a": 1, "a": 2}`, `{"a": 2}`, true},
		{`12345678901234567890`, `12345678901234567891`, false},
		{`[1, 2]`, `[2, 1]`, false},
		{`{"a": null}`, `{}`, false},
		{`{"a": {}}`, `{"a": []}`, false},
		{`"1"`, `1`, false},
		{`true`, `{}`, false},
		{`null`, ``, false},
		{`1 2`, `1`, false},
		{`1e999999999`, `1`, false},
	} {
		if sameDocument([]byte(c.a), []byte(c.b)) != c.same || sameDocument([]byte(c.b), []byte(c.a)) != c.same {
			t.Errorf("%s and %s: want %t", c.a, c.b, c.same)
		}
	}
}
