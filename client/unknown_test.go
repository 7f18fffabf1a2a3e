package client_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/cluster/p2p"
	"github.com/tae/tae/protocol"
)

// If no node has shown the keyset, its threshold is not known, and the error explains
// that.
func TestErrorWithoutCertificate(t *testing.T) {
	d := newDirect(t, protocol.SuiteTAE1, 3, 2)
	c := d.open()
	check := func(keyset string, kind error, text string) {
		t.Helper()
		_, err := c.Keyset(keyset).Encrypt(t.Context(), nil, nil)
		var q *client.QuorumError
		if !errors.As(err, &q) || q.Kind != kind || q.Need != 0 || len(q.Nodes) != 3 {
			t.Errorf("%s: %+v", keyset, err)
			return
		}
		if line, _, _ := strings.Cut(err.Error(), "\n"); line != text {
			t.Errorf("%s: %q, want %q", keyset, line, text)
		}
	}
	check("orders", client.ErrUnknownKeyset, "unknown keyset: no node knows keyset orders")
	d.set(func() { d.down[3] = true })
	check("orders", client.ErrUnknownKeyset, "unknown keyset: no node that answered knows keyset orders")
	d.set(func() { d.down[1], d.down[2] = true, true })
	check("default", client.ErrQuorum, "quorum unavailable: no node answered")
}

func TestUnapprovedClientIsToldOnce(t *testing.T) {
	refusal := func(name string) client.NodeResult {
		return client.NodeResult{Name: name, Err: &p2p.Error{Name: name, Kind: p2p.ErrRefused, Detail: errors.New("limits.connections")}}
	}
	err := &client.QuorumError{Kind: client.ErrQuorum, Nodes: []client.NodeResult{refusal("n1"), {Name: "n2", Err: errors.New("down")}, refusal("n3")}}
	const want = "quorum unavailable: no reachable node admits this client\n  n2: down\n" +
		"  n1, n3: refused the connection: this client's key is not approved yet, or revoked, or has reached limits.connections; `tae-client doctor` shows the key and rarer causes"
	if err.Error() != want {
		t.Errorf("got %q, want %q", err, want)
	}
}
