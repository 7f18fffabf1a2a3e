package operator

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/tae/tae/internal/cli/exit"
	"github.com/tae/tae/internal/node/admin"
)

// RecallAll recalls the epochs of a bundle at the node in dir, and then asks the members once what they recall. After
// any failure it returns the recalls that have begun, and an error with the exit code for a partial result.
func RecallAll(ctx context.Context, dir string, o admin.RecallOrder, bundle io.Reader) ([]admin.Recall, error) {
	begun, refused := map[admin.Target]bool{}, []error{}
	failed := admin.RecallBundle(ctx, dir, o, bundle, func(t *admin.Target, err error) {
		if err != nil {
			refused = append(refused, err)
		} else {
			begun[*t] = true
		}
	})
	if failed != nil {
		failed = fmt.Errorf("standard input: %w", failed)
	}
	if len(refused) > 0 {
		failed = errors.Join(failed, fmt.Errorf("%d of %d epochs were not recalled:\n%w", len(refused), len(refused)+len(begun), FirstErrors(refused)))
	}
	recalls := []admin.Recall{}
	if len(begun) == 0 {
		return recalls, exit.With(exit.Partial, failed)
	}
	status, err := admin.ArchiveStatus(ctx, dir)
	for _, k := range status.Keysets {
		if t := (admin.Target{Keyset: k.Name, Epoch: k.Epoch}); k.Recall != nil && begun[t] {
			recalls = append(recalls, *k.Recall)
			delete(begun, t)
		}
	}
	if err == nil && len(begun) > 0 {
		err = fmt.Errorf("%d recalls have already ended; give a longer --for", len(begun))
	}
	return recalls, exit.With(exit.Partial, errors.Join(failed, err))
}

// FirstErrors joins the first 20 errors that differ, and counts the other ones.
func FirstErrors(errs []error) error {
	const shown = 20
	var first []error
	texts := map[string]bool{}
	for _, err := range errs {
		if !texts[err.Error()] && len(first) < shown {
			first = append(first, err)
		}
		texts[err.Error()] = true
	}
	if len(texts) > shown {
		first = append(first, fmt.Errorf("and %d more", len(texts)-shown))
	}
	return errors.Join(first...)
}

// CancelRecalls ends the recalls of an epoch, or with 0 of all, among some entries of the node in dir, and reports
// whether there were any. Finding none is an error only for a given epoch, which may be mistyped.
func CancelRecalls(ctx context.Context, dir string, own []admin.KeysetInfo, epoch uint16) (ended bool, _ error) {
	names := admin.Names(own, func(k admin.KeysetInfo) bool { return k.Recall != nil && (epoch == 0 || k.Epoch == epoch) })
	if len(names) == 0 && epoch != 0 {
		return false, &admin.Error{Kind: admin.ErrUnknownKeyset, Text: "this node has no such recall; see `tae-node keyset list`"}
	}
	for _, name := range names {
		if err := admin.CancelRecall(ctx, dir, name, epoch); err != nil && !errors.Is(err, admin.ErrUnknownKeyset) { // its time may just have ended
			return false, fmt.Errorf("keyset %s and those after it are still recalled: %w", name, err)
		}
	}
	return len(names) > 0, nil
}
