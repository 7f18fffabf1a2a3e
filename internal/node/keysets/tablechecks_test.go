package keysets

import (
	"strings"
	"testing"

	"github.com/tae/tae/protocol"
)

// A keyset offers only what this version serves, and a refusal says what that is.
func TestModesOfKeysets(t *testing.T) {
	for _, c := range []struct {
		suite protocol.Suite
		modes protocol.Modes
		want  string
	}{
		{protocol.SuiteTAE1, protocol.ModesOf(protocol.ModeSealed, protocol.ModeLayered), ""},
		{protocol.SuiteTAE3, protocol.ModesOf(protocol.ModeSealed), ""},
		{protocol.SuiteTAE1, protocol.ModesOf(protocol.ModeSealed, protocol.ModeLattice), ""},
		{protocol.SuiteTAE1, protocol.ModesOf(protocol.ModeRecrypt), ""},
		{protocol.SuiteTAE3, protocol.ModesOf(protocol.ModeSealed, protocol.ModeLattice), "tae3 offers sealed"},
		{protocol.SuiteTAE3, protocol.ModesOf(protocol.ModeSealed, protocol.ModeLattice), "mode lattice is not supported for suite tae3; tae3 offers sealed"},
		{protocol.SuiteTAE3, protocol.ModesOf(protocol.ModeRecrypt), "mode recrypt is not supported"},
	} {
		err := checkModes(&protocol.Terms{Suite: c.suite, Modes: c.modes})
		if c.want == "" && err != nil || c.want != "" && (err == nil || !strings.Contains(err.Error(), c.want)) {
			t.Errorf("%v %v: %v", c.suite, c.modes.List(), err)
		}
	}
}
