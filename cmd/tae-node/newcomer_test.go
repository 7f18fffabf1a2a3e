package main

import (
	"slices"
	"testing"

	"github.com/tae/tae/internal/cluster/config"
)

func TestNewcomerIsToldOfRequiredChecks(t *testing.T) {
	got := memberSettings(&config.Node{RequireFullChecks: []string{"orders", "tenant-*"}})
	if want := (memberSetting{"require_full_checks", "['orders', 'tenant-*']", true}); !slices.Contains(got, want) {
		t.Errorf("%v lacks %v", got, want)
	}
}

func TestSpareLacksNoSetting(t *testing.T) {
	unset := func(s memberSetting) bool { return !s.set }
	spare := &config.Node{Backup: config.Backup{Dir: "backups"}, Destroy: config.Destroy{MinWait: 1}}
	if got := memberSettings(spare); slices.ContainsFunc(got, unset) {
		t.Errorf("a spare: got %v, want all set", got)
	}
	if got := memberSettings(new(config.Node)); !slices.ContainsFunc(got, unset) {
		t.Errorf("a node without backups: got %v, want some unset", got)
	}
}
