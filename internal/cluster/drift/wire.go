package drift

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"

	"golang.org/x/crypto/cryptobyte"

	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/internal/wireop"
	"github.com/tae/tae/protocol"
)

const (
	// OpAccess lets a member ask another for its Summary, or with a client's name for that client's Access.
	OpAccess protocol.Op = wireop.CompareClients
	// OpKeys lets a client ask a node which of some keys belong to its clients.
	OpKeys protocol.Op = wireop.CompareKeys
)

const (
	wireVersion = 1
	keySize     = len(config.PublicKey{})
	// maxKeys bounds the keys in one request of OpKeys.
	maxKeys = 1024
)

func request(op protocol.Op, body []byte) []byte {
	return append([]byte{wireVersion, byte(op)}, body...)
}

func response(body []byte) []byte {
	b := append([]byte{wireVersion, byte(protocol.CodeOK)}, body...)
	if len(b) > protocol.MaxAnswer {
		return refusal(protocol.CodeTooLarge, "this node has too many clients or rights to compare them")
	}
	return b
}

func refusal(code protocol.Code, text string) []byte {
	return (&protocol.Refusal{Code: code, Text: text}).Append(nil)
}

// AnswerAccess returns a node's response to the body of a request of OpAccess.
func AnswerAccess(cluster *config.Cluster, policy *config.Policy, body []byte) []byte {
	if len(body) == 0 {
		return response(Summarize(cluster, policy).encode())
	}
	client := string(body)
	if config.CheckName(client) != nil {
		return refusal(protocol.CodeMalformed, "malformed name of a client")
	}
	return response(AccessOf(cluster, policy, client).encode())
}

// AnswerKeys returns a node's response to the body of a request of OpKeys.
func AnswerKeys(cluster *config.Cluster, body []byte) []byte {
	if len(body)%keySize != 0 || len(body) > maxKeys*keySize {
		return refusal(protocol.CodeMalformed, "malformed list of keys")
	}
	names := cluster.ClientNames()
	listed := make([]byte, len(body)/keySize)
	for i := range listed {
		if names[[keySize]byte(body[i*keySize:])] != "" {
			listed[i] = 1
		}
	}
	return response(listed)
}

func (s Summary) encode() []byte {
	b := slices.Clone(s.Nodes[:])
	for _, client := range slices.Sorted(maps.Keys(s.Clients)) {
		digest := s.Clients[client]
		b = append(b, byte(len(client)))
		b = append(b, client...)
		b = append(b, digest.Keys[:]...)
		b = append(b, digest.Rights[:]...)
	}
	return b
}

// parseSummary accepts only valid names, because they end up in commands that operators paste.
func parseSummary(body []byte) (Summary, error) {
	s := Summary{Clients: map[string]Digest{}}
	in := cryptobyte.String(body)
	if !in.CopyBytes(s.Nodes[:]) {
		return Summary{}, fmt.Errorf("%w: summary of clients", protocol.ErrAnswer)
	}
	for previous := ""; !in.Empty(); {
		var name cryptobyte.String
		var digest Digest
		complete := in.ReadUint8LengthPrefixed(&name) && in.CopyBytes(digest.Keys[:]) && in.CopyBytes(digest.Rights[:])
		client := string(name)
		if !complete || client <= previous || config.CheckName(client) != nil {
			return Summary{}, fmt.Errorf("%w: summary of clients", protocol.ErrAnswer)
		}
		s.Clients[client] = digest
		previous = client
	}
	return s, nil
}

// parseAccess accepts only the patterns and rights that a policy's entry can have, for the same reason.
func parseAccess(body []byte) (Access, error) {
	var a Access
	if err := json.Unmarshal(body, &a); err != nil {
		return Access{}, fmt.Errorf("%w: access of a client: %w", protocol.ErrAnswer, err)
	}
	for pattern, rights := range a.Rights {
		if !config.IsKeysetPattern(pattern) || slices.ContainsFunc(rights, isInvalid) {
			return Access{}, fmt.Errorf("%w: access of a client: invalid entry %.64q", protocol.ErrAnswer, pattern)
		}
	}
	return a, nil
}

func isInvalid(right config.Right) bool {
	parsed, err := config.ParseRight(string(right))
	_, isObject := right.Object()
	return err != nil || parsed != right || isObject
}
