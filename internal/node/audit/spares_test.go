package audit

import (
	"cmp"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tae/tae/internal/testing/must"
)

// A sentRequest has a digit for each node that it names, and for each that logs it. Its op
// may be "probe", and may go on with " by " and a client.
type sentRequest struct{ op, named, logged string }

// notesOn verifies the logs of the given nodes, which cover the time of all requests.
func notesOn(t *testing.T, given string, requests []sentRequest) []string {
	t.Helper()
	var files []string
	names := map[int]string{}
	for _, digit := range given {
		node := "n" + string(digit)
		names[int(digit-'0')] = node
		lines := []Line{{Kind: "open"}}
		for i, r := range requests {
			l := request(i)
			op, client, _ := strings.Cut(r.op, " by ")
			l.Op, l.Client, l.Quorum = op, cmp.Or(client, l.Client), nil
			if op == "probe" {
				l.Op, l.Detail = "encrypt", op
			}
			for _, named := range r.named {
				l.Quorum = append(l.Quorum, int(named-'0'))
			}
			if strings.ContainsRune(r.logged, digit) {
				lines = append(lines, l)
			}
		}
		var text []byte
		prev := first
		for i, l := range lines {
			l.Seq, l.Node, l.Prev, l.Time = uint64(i+1), node, prev, logsStart.Format(time.RFC3339Nano)
			b := l.appendJSON(nil)
			prev, text = hashLine(b), fmt.Appendf(text, "%s\n", b)
		}
		name := fileName(t.TempDir(), 1)
		must.Succeed(t, os.WriteFile(name, text, 0o600))
		files = append(files, name)
	}
	r, err := Verify(files, names)
	must.Succeed(t, err)
	return r.Notes
}

func TestSpareRequests(t *testing.T) {
	read := func(nodes string) sentRequest { return sentRequest{"decrypt", nodes, nodes} }
	write := func(nodes string) sentRequest { return sentRequest{"encrypt", nodes, nodes} }
	for name, test := range map[string]struct {
		given    string
		requests []sentRequest
		missing  int
		spares   string
	}{
		"2 of 4":                  {"1234", []sentRequest{write("123"), {"encrypt", "1234", "4"}}, 0, "1 at n4"},
		"2 of 4, a log is lost":   {"124", []sentRequest{write("123"), {"encrypt", "1234", "4"}}, 0, "1 at n4"},
		"2 of 5, two spares":      {"12345", []sentRequest{read("12"), write("123"), {"encrypt", "12345", "45"}}, 0, "1 at n4, 1 at n5"},
		"3 of 6":                  {"123456", []sentRequest{write("12345"), {"encrypt", "123456", "6"}}, 0, "1 at n6"},
		"2 of 4, too few logs":    {"14", []sentRequest{write("123"), {"encrypt", "1234", "4"}}, 1, ""},
		"2 of 4, two omit":        {"1234", []sentRequest{write("123"), {"encrypt", "1234", "34"}}, 2, ""},
		"2 of 4, no full checks":  {"1234", []sentRequest{write("12"), {"encrypt", "1234", "4"}}, 3, ""},
		"2 of 4, a spot check":    {"1234", []sentRequest{write("123"), {"encrypt by other", "1234", "4"}}, 3, ""},
		"2 of 4, a probe":         {"1234", []sentRequest{write("123"), {"probe", "1234", "4"}}, 3, ""},
		"2 of 4, never a spare":   {"1234", []sentRequest{write("123"), {"encrypt", "1234", "1"}}, 3, ""},
		"2 of 5, one is no spare": {"12345", []sentRequest{read("12"), write("123"), {"encrypt", "12345", "15"}}, 3, ""},
		"2 of 4, a rotation":      {"1234", []sentRequest{write("123"), {"rotate", "1234", "4"}}, 3, ""},
		"2 of 4, a decryption":    {"1234", []sentRequest{read("12"), write("123"), {"decrypt", "1234", "4"}}, 3, ""},
		"2 of 3":                  {"123", []sentRequest{{"encrypt", "123", "3"}}, 2, ""},
		"3 of 4":                  {"1234", []sentRequest{read("123"), write("123"), {"encrypt", "1234", "4"}}, 3, ""},
		"3 of 5":                  {"12345", []sentRequest{read("123"), write("123"), {"encrypt", "12345", "5"}}, 4, ""},
		"3 of 5, nothing is read": {"12345", []sentRequest{write("123"), {"encrypt", "12345", "5"}}, 4, ""},
	} {
		notes := strings.Join(notesOn(t, test.given, test.requests), "\n")
		_, spares, _ := strings.Cut(notes, "slow node: ")
		if strings.Count(notes, "is missing") != test.missing || spares != test.spares {
			t.Errorf("%s: want %d missing and the spares %q, got\n%s", name, test.missing, test.spares, notes)
		}
	}
}

func TestOmissionIsNotCrowdedOut(t *testing.T) {
	n1IsSlow := slices.Repeat([]sentRequest{{"encrypt", "123", "23"}, {"encrypt", "1234", "4"}}, 150)
	for node, omitted := range map[string]sentRequest{"n3": {"rotate", "23", "2"}, "n1": {"rotate", "12", "2"}} {
		notes := notesOn(t, "1234", append(n1IsSlow, omitted))
		first, last := notes[0], notes[len(notes)-1]
		if !strings.HasPrefix(first, "rotate") || !strings.HasSuffix(first, "missing from the log of "+node) || !strings.HasSuffix(last, ": 150 at n4") {
			t.Errorf("%s omits a rotation: the notes go from %q to %q", node, first, last)
		}
	}
}
