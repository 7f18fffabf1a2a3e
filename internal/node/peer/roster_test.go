package peer

import (
	"slices"
	"testing"

	"github.com/tae/tae/internal/cluster/config"
)

func TestPlacesSurviveRenumbering(t *testing.T) {
	cluster := func(names string) *config.Cluster {
		c := new(config.Cluster)
		for _, name := range names {
			c.Members = append(c.Members, config.Member{Name: string(name), Key: config.PublicKey{byte(name)}})
		}
		return c
	}
	r := NewRoster(cluster("abc"), 3)
	r.Set(cluster("dbc"))
	if _, err := r.KeysOf([]string{"a"}); err == nil || r.Has(1) || r.PlaceOf([32]byte{'a'}) != 0 || r.Name(1) != "a" {
		t.Error("the removed node is listed, or its place was reused")
	}
	if !slices.Equal(r.Others(), []int{4, 2}) || r.Node(4).Index != 1 {
		t.Errorf("others: %v", r.Others())
	}
	r.Set(cluster("ca"))
	if !slices.Equal(r.Places(), []int{3, 1}) || r.OwnKey() != [32]byte{'c'} {
		t.Errorf("places: %v", r.Places())
	}
}
