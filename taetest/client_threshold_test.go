package taetest_test

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/testing/must"
	"github.com/tae/tae/internal/testing/testtier"
	"github.com/tae/tae/taetest"
)

// A running client follows a reshare below its minimum threshold, but takes no certificate of an earlier epoch.
func TestEarlierEpochBelowMinimumNamesTheThreshold(t *testing.T) {
	testtier.Slow(t)
	synctest.Test(t, func(t *testing.T) {
		cluster := taetest.NewCluster(t, 4, 2, taetest.WithTAE3())
		k := cluster.Client("app").Keyset("default")
		object, err := k.Encrypt(t.Context(), []byte("m"), nil)
		must.Succeed(t, err)
		cluster.Rotate("default")
		cluster.Reshare("default", 2, 2, 3, 4)

		for range 2 { // the first call learns of the reshare
			_, err = k.Decrypt(t.Context(), object, nil)
			if err == nil || !strings.Contains(err.Error(), "set min_threshold: 2") || strings.Contains(err.Error(), "may be destroyed") {
				t.Fatalf("got %v, want an error that names the threshold", err)
			}
		}
		if !errors.Is(err, client.ErrEpoch) {
			t.Errorf("got %v, want ErrEpoch", err)
		}
	})
}
