package main

import (
	"slices"
	"testing"

	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/internal/cluster/keystate"
	"github.com/tae/tae/internal/node/admin"
)

func TestNewcomerIsToldOfRequiredChecks(t *testing.T) {
	got := memberSettings(&config.Node{RequireFullChecks: []string{"orders", "tenant-*"}})
	if want := (memberSetting{"require_full_checks", "['orders', 'tenant-*']", true}); !slices.Contains(got, want) {
		t.Errorf("%v lacks %v", got, want)
	}
}

func TestOrdersToRepeat(t *testing.T) {
	wait := &admin.Destruction{State: admin.DestructionScheduled, WaitSeconds: 30 * 86400}
	got := ordersToRepeat([]admin.KeysetInfo{
		{Name: "a", Epoch: 1, Kind: keystate.Closed, Destruction: wait},
		{Name: "a", Epoch: 2, Kind: keystate.Closed, Destruction: &admin.Destruction{State: admin.DestructionHeld}},
		{Name: "a", Epoch: 3, Kind: keystate.Retired, Destruction: &admin.Destruction{State: admin.DestructionPending}},
		{Name: "a", Epoch: 4, Kind: keystate.Active},
		{Name: "b", Epoch: 1, Kind: keystate.Active, Disabled: true},
		{Name: "c", Epoch: 1, Kind: keystate.Active, Disabled: true, Deletion: wait},
	})
	want := []string{"tae-node keyset destroy a --epoch 1 --after 30d", "tae-node keyset destroy a --epoch 2 --cancel", "tae-node keyset close a --epoch 2",
		"tae-node keyset disable b", "tae-node keyset delete c --after 30d"}
	if !slices.Equal(got, want) {
		t.Errorf("%q", got)
	}
}
