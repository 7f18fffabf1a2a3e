package rules

import "testing"

func TestProgressOf(t *testing.T) {
	for name, c := range map[string]struct {
		inForce, waiting Version
		want             Progress
	}{
		"in force":          {v8, Version{}, Settled},
		"an ended approval": {v8, rival8, Settled},
		"a later approval":  {v8, v9, Threatened},
		"only approved":     {v7, v8, Lacking},
		"a rival":           {rival8, Version{}, Lacking},
		"a later version":   {v9, Version{}, Lacking},
		"none":              {Version{}, Version{}, Lacking},
	} {
		if got := ProgressOf(v8, c.inForce, c.waiting); got != c.want {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}

func TestDivergesAndDisplaces(t *testing.T) {
	for other, want := range map[Version]bool{v7: false, v8: false, {8, 3, v8.File}: false, {Serial: 9}: false, rival8: true, v9: true} {
		if got := Diverges(v8, other); got != want {
			t.Errorf("version %+v: got the divergence %v, want %v", other, got, want)
		}
		if got := Displaces(other, v8); got != want {
			t.Errorf("version %+v: got the displacement %v, want %v", other, got, want)
		}
	}
	if !Diverges(Version{}, v7) || Displaces(v7, Version{}) {
		t.Error("any file diverges from none, and displaces no approval then")
	}
}
