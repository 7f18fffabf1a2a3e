package recall

import (
	"errors"
	"testing"

	"github.com/tae/tae/dprf"
	"github.com/tae/tae/internal/disk"
	"github.com/tae/tae/internal/node/store"
	"github.com/tae/tae/internal/secret"
	"github.com/tae/tae/protocol"
)

func TestSeparateClusterOnlyDecrypts(t *testing.T) {
	sealer, err := store.NewSealer(disk.NewSim(), secret.New([]byte("passphrase")), store.SealCost{Time: 1, MemoryKiB: 8, Threads: 1})
	must(t, err)
	file := epochFile(t, firstEpoch)
	cert := file.Attempt.Certificate()
	self := cert.Position(file.Signer)
	var asked []protocol.Op
	policy := func(_ protocol.Caller, _ string, op protocol.Op, _ int) *protocol.Refusal {
		asked = append(asked, op)
		return &protocol.Refusal{Code: protocol.CodeBusy}
	}
	if s, err := OpenSeparate(sealer, keyOf(file.Signer), self, policy, nil); s != nil || err != nil {
		t.Fatalf("got %v and %v for an ordinary node, want neither", s, err)
	}
	must(t, sealer.Write(SeparateFile, plaintext(t, firstEpoch)))
	s, err := OpenSeparate(sealer, keyOf(file.Signer), self, policy, nil)
	must(t, err)
	if e := s.Epoch(cert.Keyset, 1); e == nil || e.Share == nil || s.Epoch(cert.Keyset, 2) != nil {
		t.Fatal("want epoch 1 with its share, and no other")
	}

	encryption, err := protocol.EncryptMessages(cert, new(protocol.Author), make([]protocol.Message, 1))
	must(t, err)
	round, err := encryption.Round(dprf.SetOf(1, 2, 3), false)
	must(t, err)
	req := round.Request(self)
	for op, want := range map[protocol.Op]protocol.Code{
		protocol.OpEncrypt: protocol.CodeDenied, protocol.OpRotate: protocol.CodeDenied,
		protocol.OpDecrypt: protocol.CodeBusy, protocol.OpOpen: protocol.CodeBusy, // as the policy says
	} {
		req[1] = byte(op) // the server asks its gate before it reads the items
		_, err := protocol.OpenAnswer(s.Server(req).Handle(protocol.Caller{}, req))
		if refusal, ok := errors.AsType[*protocol.Refusal](err); !ok || refusal.Code != want {
			t.Errorf("%v: got %v, want %v", op, err, want)
		}
	}
	if len(asked) != 2 {
		t.Errorf("the policy was asked about %v, want decrypt and open", asked)
	}
}
