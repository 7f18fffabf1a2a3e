package app

import (
	"testing"

	"github.com/tae/tae/client"
)

func TestMostReportedName(t *testing.T) {
	reports := func(names ...string) (n client.NodeStatus) {
		for _, name := range names {
			n.Keysets = append(n.Keysets, client.KeysetStatus{ID: "01", Name: name})
		}
		return n
	}
	if got := MostReportedName([]client.NodeStatus{reports("wrong", "wrong", "wrong"), reports("right"), reports("right")}, "01"); got != "right" {
		t.Errorf("one node outvoted two: %q", got)
	}
	if got := MostReportedName([]client.NodeStatus{reports("\x1b[2J")}, "01"); got != "" {
		t.Errorf("accepted the invalid name %q", got)
	}
}

func TestRefusalOfAListedKeysetKeepsItsReason(t *testing.T) {
	old := func() (string, error) { return "old", nil }
	if err := ExplainKeysetBy(client.ErrDenied, "new", old, "old"); err != client.ErrDenied {
		t.Errorf("listed: got %v", err)
	}
	if err := ExplainKeysetBy(client.ErrDenied, "new", old, "third"); err == client.ErrDenied {
		t.Errorf("not listed: got %v", err)
	}
}
