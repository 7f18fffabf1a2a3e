package audit

import (
	"slices"
	"strings"
	"testing"
)

func TestSearchRequests(t *testing.T) {
	a, b, c := strings.Repeat("a", 32), strings.Repeat("b", 32), strings.Repeat("c", 32)
	l := open(t, t.TempDir(), "n1", 0)
	defer l.Close()
	for _, line := range []Line{
		{Op: "encrypt", Client: "app", Request: a, Result: "ok"},
		{Op: "decrypt", Client: "thief", Request: b, Result: "denied by policy"},
		{Op: "decrypt", Client: "app", Request: b, Result: "ok"},
		{Client: "thief", Detail: "certificate request", Result: "denied by policy"},
	} {
		line.Kind = "request"
		if err := l.Append(line, false); err != nil {
			t.Fatal(err)
		}
	}
	for _, test := range []struct {
		query         Query
		want, missing []string
	}{
		{Query{Requests: []string{a + "," + c}}, []string{"app ok"}, []string{c}},
		{Query{Requests: []string{`["` + b + `", "` + b + `"]`, strings.ToUpper(a)}}, []string{"app ok", "thief denied by policy", "app ok"}, nil},
		{Query{Requests: []string{a, b}, Clients: []string{"thief"}}, []string{"thief denied by policy"}, []string{a}},
	} {
		if err := test.query.Complete("", ""); err != nil {
			t.Fatal(err)
		}
		var got []string
		missing, err := SearchRequests([]string{fileName(l.dir, 1)}, test.query, func(l *Line) error { got = append(got, l.Client+" "+l.Result); return nil })
		if err != nil || !slices.Equal(got, test.want) || !slices.Equal(missing, test.missing) {
			t.Errorf("%+v: got %q, missing %q, %v", test.query, got, missing, err)
		}
	}
	for _, bad := range []Query{
		{Requests: []string{""}},
		{Requests: []string{"[]"}},
		{Requests: []string{a[1:]}},
		{Requests: []string{"2f1c6a0e-8b1d-4c57-9a44-0d6f3e5b7c21"}},
		{Requests: []string{a}, Ops: []string{"decrypt"}},
		{Requests: []string{a}, Objects: []string{a[:16]}},
	} {
		if err := bad.Complete("", ""); err == nil || !strings.HasPrefix(err.Error(), "--request") {
			t.Errorf("%+v: got %v, want an error that names the flag", bad, err)
		}
	}
}
