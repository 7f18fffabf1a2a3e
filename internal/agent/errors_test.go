package agent

import (
	"context"
	"net/http/httptest"
	"testing"

	"github.com/tae/tae/client"
	"github.com/tae/tae/protocol"
)

// Retry-After is what the nodes say, as far as a client may sleep for it within a call.
func TestRetryAfter(t *testing.T) {
	busy := func(ms uint32) error {
		node := client.NodeResult{Index: 1, Name: "n1", Err: &protocol.Refusal{Code: protocol.CodeBusy, RetryAfter: ms}}
		return &client.QuorumError{Kind: client.ErrBusy, Need: 1, Nodes: []client.NodeResult{node}}
	}
	for _, c := range []struct {
		err    error
		code   int
		header string
	}{
		{busy(0), 429, "1"}, {busy(1200), 429, "2"}, {busy(14 * 3600 * 1000), 429, "5"}, {client.ErrFewAnswers, 503, "1"}, {client.ErrFewNodes, 400, ""}, {client.ErrAuthentication, 400, ""},
	} {
		w := httptest.NewRecorder()
		failWith(w, c.err)
		if got := w.Header().Get("Retry-After"); w.Code != c.code || got != c.header {
			t.Errorf("%v: %d, after %q", c.err, w.Code, got)
		}
	}
}

func TestClusterFaultIsNotBadRequest(t *testing.T) {
	refused := func(kind error, need int, code protocol.Code, silent int) error {
		q := &client.QuorumError{Kind: kind, Need: need, Nodes: []client.NodeResult{{Err: &protocol.Refusal{Code: code}}}}
		for range silent {
			q.Nodes = append(q.Nodes, client.NodeResult{Err: context.DeadlineExceeded})
		}
		return q
	}
	for err, want := range map[error]int{
		refused(client.ErrEpoch, 2, protocol.CodeEpochRetired, 0):          400,
		refused(client.ErrEpoch, 2, protocol.CodeGeneration, 0):            503,
		refused(client.ErrUnknownKeyset, 0, protocol.CodeUnknownKeyset, 1): 400,
		refused(client.ErrUnknownKeyset, 0, protocol.CodeUnknownKeyset, 2): 503,
		refused(client.ErrUnknownKeyset, 2, protocol.CodeUnknownKeyset, 0): 503,
		client.ErrDispute: 503,
	} {
		if got := statusOf(err); got != want {
			t.Errorf("%v: %d, want %d", err, got, want)
		}
	}
}
