package main

import (
	"testing"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/testing/memberstates"
)

func TestStatusFailsIfAllKeysetsAreDisabled(t *testing.T) {
	for second, fails := range map[string]bool{"active": false, "disabled": true} {
		n := client.NodeStatus{Keysets: []client.KeysetStatus{{ID: "1", N: 3, T: 2, State: "disabled"}, {ID: "2", N: 3, T: 2, State: second}}}
		if err := summarise([]client.NodeStatus{n, n, n}, nil).verdict(); (err != nil) != fails {
			t.Errorf("second keyset %s: %v", second, err)
		}
	}
}

func TestMemberStates(t *testing.T) {
	memberstates.Run(t, func(c memberstates.Case) bool {
		s := summarise(c.Statuses(), nil)
		s.Keysets = append(s.Keysets, keysetOutput{Name: "other", N: 3, T: 2, Serving: 2}) // a client without any keyset always fails
		return s.verdict() == nil
	})
}
