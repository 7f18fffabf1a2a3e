package filestore_test

import (
	"context"
	"errors"
	"os"
	"testing"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/sdk/filestore"
	"github.com/tae/tae/internal/testing/must"
	"github.com/tae/tae/internal/testing/rotatetest"
	"github.com/tae/tae/protocol"
)

// cluttered has a leftover that not even root can remove.
type cluttered struct{ *client.FileStore }

func (cluttered) Sweep(context.Context) error { return filestore.ErrLeftover }

func TestLeftoverStopsNoRotation(t *testing.T) {
	d := rotatetest.New(t, protocol.SuiteTAE1)
	stores := []client.Store{cluttered{client.NewDirectory("backups")}}
	if os.Geteuid() > 0 {
		stores = append(stores, client.NewDirectory("backups"))
	}

	object := d.Outdated()
	for _, store := range stores {
		oldBackup(t, object)
		write(t, nil, "backups/sunday/.db.tae-part.7.tmp")
		must.Succeed(t, os.Chmod("backups/sunday", 0o500))

		var warnings []error
		mustRotate(t, d.Keyset(), store, client.RotateOptions{Warn: func(err error) { warnings = append(warnings, err) }}, "monday/db moved 1>2")
		must.Succeed(t, os.Chmod("backups/sunday", 0o700))
		if len(warnings) != 1 || !errors.Is(warnings[0], filestore.ErrLeftover) {
			t.Errorf("got the warnings %v", warnings)
		}
	}
}

// A shell pattern or find passes them along with the objects.
func TestListOfFilesLeavesOutTemporaryFiles(t *testing.T) {
	d := rotatetest.New(t, protocol.SuiteTAE1)
	const temp = "backups/.other.tae-part.7.tmp"
	object := d.Outdated()
	oldBackup(t, object)
	write(t, object, temp)
	mustRotate(t, d.Keyset(), client.NewFiles("backups/monday/db", temp), client.RotateOptions{}, "backups/monday/db moved 1>2")
}
