package taetest_test

import (
	"errors"
	"testing"
	"testing/synctest"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/testing/testtier"
	"github.com/tae/tae/taetest"
)

func TestRightsDifferByKeyset(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		write := taetest.Rights{Encrypt: true}
		c := taetest.NewCluster(t, 4, 2, taetest.WithFullChecks(),
			taetest.WithKeysetRights("shop", "orders", write),
			taetest.WithKeysetRights("admin", "def*", taetest.Rights{}), taetest.WithClient("admin", write))
		c.Create("orders")
		c.Create("payroll")
		for _, want := range []struct {
			client, keyset string
			err            error
		}{
			{"shop", "orders", nil}, {"shop", "payroll", client.ErrDenied}, {"shop", "default", client.ErrDenied},
			{"admin", "payroll", nil}, {"admin", "default", client.ErrDenied},
		} {
			if _, err := c.Client(want.client).Keyset(want.keyset).Encrypt(t.Context(), []byte("m"), nil); !errors.Is(err, want.err) {
				t.Errorf("%+v: got %v", want, err)
			}
		}
	})
}

func TestWithCreate(t *testing.T) {
	testtier.Slow(t)
	for _, suite := range []taetest.Option{taetest.WithFullChecks(), taetest.WithTAE3()} {
		synctest.Test(t, func(t *testing.T) {
			c := taetest.NewCluster(t, 4, 2, suite, taetest.WithoutKeyset(), taetest.WithCreate("app", "tenant-*", 2))
			c.Create("tenant-0")
			app := c.Client("app")
			k, err := app.CreateKeyset(t.Context(), "tenant-1")
			if err == nil {
				_, err = k.Encrypt(t.Context(), []byte("m"), nil)
			}
			if err != nil {
				t.Fatal(err)
			}
			for name, want := range map[string]error{"tenant-1": nil, "tenant-2": client.ErrQuota, "orders": client.ErrDenied} {
				if _, err := app.CreateKeyset(t.Context(), name); !errors.Is(err, want) {
					t.Errorf("%s: got %v, want %v", name, err, want)
				}
			}
		})
	}
}
