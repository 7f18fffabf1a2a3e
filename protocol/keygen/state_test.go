package keygen

import (
	"errors"
	"testing"

	"github.com/tae/tae/internal/secret"
)

func TestRestoreOfUnfinishedAttempt(t *testing.T) {
	for _, c := range []struct {
		name   string
		damage func(*Attempt)
		want   error
	}{
		{name: "whole", damage: func(*Attempt) {}},
		{name: "no seed", damage: func(a *Attempt) { a.seed = secret.Copy(nil) }, want: errState},
		{name: "no commitment", damage: func(a *Attempt) { a.statements[Commit][a.self] = nil }, want: errState},
	} {
		g := newGroup(t, 3, 2)
		a := g.attempts[1]
		c.damage(a)
		if _, err := Restore(a.Marshal(), 1, g.keys[1]); !errors.Is(err, c.want) {
			t.Errorf("%s: got %v, want %v", c.name, err, c.want)
		}
	}
}
