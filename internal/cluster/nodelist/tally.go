package nodelist

import "github.com/tae/tae/protocol"

// A Tally decides whether a client adopts another list.
type Tally struct {
	own     [32]byte
	k       int
	pending int
	votes   map[[32]byte]int
	agreed  []*List // those with k votes
}

// NewTally starts a vote among the nodes of the client's present list, k of which must agree.
func NewTally(present *List, k int) *Tally {
	return &Tally{own: present.Digest(), k: k, pending: len(present.Nodes), votes: map[[32]byte]int{}}
}

// Add counts one node's response, and reports whether the remaining nodes can no longer
// change the result. It must be called at most once per node. A refusal or an invalid
// response is an abstention.
func (t *Tally) Add(answer []byte) (decided bool) {
	t.pending--
	if l, err := ParseAnswer(answer); err == nil {
		digest := l.Digest()
		if t.votes[digest]++; t.votes[digest] == t.k {
			t.agreed = append(t.agreed, l)
		}
	}
	rival := 0
	for _, votes := range t.votes {
		if votes < t.k {
			rival = max(rival, votes)
		}
	}
	return t.votes[t.own] >= t.k || rival+t.pending < t.k
}

// Result returns the list to adopt, or nil if the client keeps its own.
func (t *Tally) Result() *List {
	if len(t.agreed) != 1 || t.votes[t.own] >= t.k {
		return nil
	}
	return t.agreed[0]
}

// Unopposed returns the digest and the votes of another list than the client's, if no third
// list and not the client's own has a vote.
func (t *Tally) Unopposed() (digest [32]byte, votes int) {
	for d, v := range t.votes {
		if d != t.own && len(t.votes) == 1 {
			return d, v
		}
	}
	return digest, 0
}

// Weight returns the lower bound that a certificate puts on k: its threshold, but no more than
// its valid signatures by nodes of l, since anybody can sign with other keys.
func (l *List) Weight(cert *protocol.Certificate) (signers int) {
	for _, n := range l.Nodes {
		if i := cert.Position(n.Key); i > 0 && signers < cert.T && cert.VerifyMember(i, cert.Signatures[i-1][:]) {
			signers++
		}
	}
	return signers
}
