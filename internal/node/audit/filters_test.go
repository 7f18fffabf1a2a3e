package audit

import (
	"strings"
	"testing"
)

func TestFilters(t *testing.T) {
	readBy := func(client, keyset string) Line {
		l := read(1, 1)
		l.Client, l.Keyset = client, keyset
		return l
	}
	log := madeLog{}.
		with("n1", 0, Line{Kind: "operator", Op: "access", Client: "idle", Detail: `"client":"quoted"`}).
		with("n1", 1, Line{Kind: "operator", Op: "create", Keyset: "unused"}).
		with("n1", 1000, readBy("shop", "orders")).
		with("n1", 2000, readBy("rotator", "tenant-a")).
		with("n1", 3000, readBy("support", "tenant-b"))
	files := saved(t, log[:3], log[3:])
	for _, c := range []struct {
		clients, keysets []string
		since            int // milliseconds; now is at 9000
		matches          int
		want             string
	}{
		{clients: []string{""}, keysets: []string{""}, matches: 3},
		{clients: []string{"shop", "rotator"}, matches: 2},
		{clients: []string{"shop, support"}, matches: 2},
		{keysets: []string{"orders", "tenant-*"}, matches: 3},
		{clients: []string{"idle"}, keysets: []string{"unused"}},
		{clients: []string{"shop"}, keysets: []string{"orders"}, since: 5000},
		{clients: []string{"sho"}, want: `the client "sho"`},
		{clients: []string{"Shop"}, want: `the client "Shop"`},
		{clients: []string{"s*"}, matches: 2},
		{clients: []string{"*shops*"}, want: `the client "*shops*"`},
		{clients: []string{"quoted"}, want: `the client "quoted"`},
		{clients: []string{","}, want: `the client ""`},
		{clients: []string{"shop,rotatr"}, matches: 1, want: `the client "rotatr"`},
		{keysets: []string{"order"}, want: `the keyset "order"`},
		{keysets: []string{"tenants-*", "orders"}, matches: 1, want: `the keyset "tenants-*"`},
		{keysets: []string{"*-a"}, matches: 1},
		{since: 9001, want: "begins in the future"},
	} {
		q := Query{Clients: c.clients, Keysets: c.keysets}
		if err := q.Complete(timeText(at(c.since)), ""); err != nil {
			t.Fatal(err)
		}
		_, matches := find(t, files, q)
		warnings, err := CheckFilters(files, q, at(9000))
		got := strings.Join(warnings, "\n")
		if err != nil || matches != c.matches || len(warnings) != min(len(c.want), 1) || !strings.Contains(got, c.want) {
			t.Errorf("%+v: got %d matches, %q, %v", c, matches, got, err)
		}
	}
}
