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
