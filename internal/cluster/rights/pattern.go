package rights

import (
	"fmt"

	"github.com/tae/tae/internal/wireop"
	"github.com/tae/tae/protocol"
)

// OpPattern asks a node whether the caller has any right under a pattern. Unlike Op, it needs no
// keyset to exist.
const OpPattern protocol.Op = wireop.PatternRights

// PatternRequest returns the request.
func PatternRequest(pattern string) []byte {
	return append([]byte{wireVersion, byte(OpPattern)}, pattern...)
}

// PatternResponse returns the response.
func PatternResponse(granted bool) []byte {
	if granted {
		return []byte{wireVersion, byte(protocol.CodeOK), 1}
	}
	return []byte{wireVersion, byte(protocol.CodeOK), 0}
}

// ParsePatternResponse reads the response. An error is the node's refusal, or matches protocol.ErrAnswer.
func ParsePatternResponse(response []byte) (granted bool, err error) {
	body, err := protocol.OpenAnswer(response)
	if err != nil {
		return false, err
	}
	if len(body) != 1 || body[0] > 1 {
		return false, fmt.Errorf("%w: rights under a pattern", protocol.ErrAnswer)
	}
	return body[0] == 1, nil
}
