package protocol

import (
	"errors"
	"fmt"
	"os"
	"testing"

	"github.com/tae/tae/sig"
)

// TestFreeze writes evidence against a node that signed a wrong layered value, for each
// operation. No released node does that, so freeze.sh adds this to the release's tests.
func TestFreeze(t *testing.T) {
	l := newLayered3(t, 2)
	for i, x := range l.exchanges(t, l.encrypt(t, 1, KindFile, fixed32("a"))) {
		a := x.evidence(t).answer
		a.values[1] = a.values[2]
		a.signature = sig.Sign(l[0].private[0], labelAnswer, a.digest())
		copy(x.response[x.valuesAt+32:], a.values[1][:])
		copy(x.response[len(x.response)-sig.Size:], a.signature[:])
		lie, _ := errors.AsType[*LieError](x.add(1, x.response))
		noError3(t, os.WriteFile("evidence/"+[]string{"encrypt", "decrypt", "rotate"}[i]+".evidence", lie.Evidence.Append(nil), 0o600))
	}
	cluster := "version: 1\ncluster: frozen\nmembers:\n"
	for i, key := range l[0].cert.Members {
		cluster += fmt.Sprintf("- {index: %d, name: n%[1]d, key: \"ed25519:%x\", addrs: [/ip4/127.0.0.1/tcp/%[1]d]}\n", i+1, key)
	}
	noError3(t, os.WriteFile("evidence/cluster.yaml", []byte(cluster), 0o600))
}
