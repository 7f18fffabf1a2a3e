package client_test

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tae/tae/client"
	"github.com/tae/tae/taetest"
)

func TestCrossCheckWithHungNode(t *testing.T) {
	for _, c := range []struct {
		n     int
		delay time.Duration
		want  error
	}{{3, time.Hour, client.ErrQuorum}, {3, 2 * time.Second, nil}, {4, time.Hour, nil}} {
		synctest.Test(t, func(t *testing.T) {
			cluster := taetest.NewCluster(t, c.n, 2)
			cluster.Network.Slow(3, c.delay)
			begun := time.Now()
			_, err := cluster.Client("app").Keyset("default").CrossChecked().Encrypt(t.Context(), nil, nil)
			if took := time.Since(begun); !errors.Is(err, c.want) || took > 4*time.Second {
				t.Errorf("2 of %d, a node late by %v: after %v: %v", c.n, c.delay, took, err)
			}
		})
	}
}
