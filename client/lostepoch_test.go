package client_test

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/disk"
	"github.com/tae/tae/taetest"
)

// The nodes are restored from backups that lack the epoch which the client has used.
func TestLostEpochKeepsTheTypeOfTheError(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := taetest.NewCluster(t, 3, 2, taetest.WithTAE3())
		k := c.Client("app").Keyset("default")
		backups := []*disk.Sim{c.Disk(1).Copy(), c.Disk(2).Copy(), c.Disk(3).Copy()}
		c.Rotate("default")
		object, err := k.Encrypt(t.Context(), []byte("m"), nil)
		if err != nil {
			t.Fatal(err)
		}

		for i := range backups {
			c.Stop(i + 1)
		}
		for i, backup := range backups {
			c.ReplaceDisk(i+1, backup)
			c.Start(i + 1)
		}
		time.Sleep(time.Minute) // for the nodes to confirm each other

		check := func(err, kind error) {
			t.Helper()
			_, typed := err.(*client.QuorumError)
			if !typed || !errors.Is(err, kind) || !strings.Contains(err.Error(), "must be restarted") {
				t.Errorf("got %T: %v, want a *QuorumError of the kind %q that asks for a restart", err, err, kind)
			}
		}
		_, err = k.Decrypt(t.Context(), object, nil)
		check(err, client.ErrEpoch)

		c.Rotate("default") // with the lost epoch's number
		_, err = k.Encrypt(t.Context(), []byte("m"), nil)
		check(err, client.ErrQuorum)
	})
}
