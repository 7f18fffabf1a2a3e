package keygen

import (
	"errors"
	"fmt"

	"golang.org/x/crypto/cryptobyte"

	"github.com/tae/tae/internal/secret"
	"github.com/tae/tae/protocol"
)

var errBackup = errors.New("keygen: not the state of a complete epoch")

// MarshalBackup is Marshal for a complete attempt; it refuses others. Whoever restored
// the state of an attempt that was under way could contradict its earlier statements.
func (a *Attempt) MarshalBackup() (secret.Bytes, error) {
	if a.phase != Complete {
		return secret.Bytes{}, fmt.Errorf("%w: %v", errBackup, a.phase)
	}
	for _, key := range a.keys {
		if key.Len() == 0 {
			return secret.Bytes{}, errors.New("keygen: a key of the attempt was wiped, so its backup could not be restored")
		}
	}
	return a.Marshal(), nil
}

// ReadBackup parses and checks the bytes of MarshalBackup. It accepts only the canonical
// encoding of a complete certificate that all members have signed, with the right keys of
// the member whose public key is own. It needs no private key, so the attempt that it
// returns cannot sign.
func ReadBackup(state secret.Bytes, own [32]byte) (*Attempt, error) {
	s := cryptobyte.String(state.Expose())
	var version, phase uint8
	if !s.ReadUint8(&version) || !s.ReadUint8(&phase) || version != stateVersion || Phase(phase) != Complete {
		return nil, errBackup
	}
	encoded, ok := readVar(&s)
	if !ok {
		return nil, errBackup
	}
	terms, err := protocol.ParseTerms(encoded)
	if err != nil {
		return nil, err
	}
	a, err := restoreState(&s, version, Complete, terms, 0, own, nil)
	if err != nil {
		return nil, err
	}
	if err := a.cert.Verify(terms.Members); err != nil {
		return nil, err
	}
	again := a.Marshal()
	defer again.Wipe()
	if !again.Equal(state) {
		return nil, errBackup
	}
	return a, nil
}
