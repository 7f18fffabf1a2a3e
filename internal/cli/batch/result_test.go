package batch

import (
	"strings"
	"testing"

	"github.com/tae/tae/client"
	"github.com/tae/tae/protocol"
)

func TestErrorOf(t *testing.T) {
	if e := ErrorOf(client.ErrStream); e.Code != 3 || e.Retryable || !strings.Contains(e.Message, "tae-client decrypt") {
		t.Errorf("%+v", e)
	}
	busy := &client.QuorumError{Kind: client.ErrBusy, Need: 1, Nodes: []client.NodeResult{{Err: &protocol.Refusal{Code: protocol.CodeBusy, RetryAfter: 1001}}}}
	if e := ErrorOf(busy); e.Code != 14 || !e.Retryable || e.After != 2 {
		t.Errorf("%+v", e)
	}
}
