package doctor

import (
	"context"
	"slices"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/sdk/fanout"
	"github.com/tae/tae/internal/sdk/inner"
	"github.com/tae/tae/internal/sdk/knownkeysets"
)

// recordKeysets writes or updates the record of every usable keyset, and warns of those that remain without one.
func (r *Report) recordKeysets(ctx context.Context, c *client.Client, file string, records *knownkeysets.Store, faults map[string]error) {
	var usable []string
	for name, fault := range faults {
		if fault == nil {
			usable = append(usable, name)
		}
	}

	unwritable := knownkeysets.CheckWritable(file)
	if unwritable == nil {
		// Concurrent records share their writes, each of which replaces the whole file.
		fanout.Each(ctx, len(usable), askLimit, func(ctx context.Context, i int) {
			// A failure shows below, as a missing record.
			_ = inner.Of(c).WithMembers(ctx, usable[i], 0, func(members inner.Group) error {
				members.Record()
				return nil
			})
		})
	}

	missing := len(slices.DeleteFunc(usable, records.Has))
	if missing == 0 {
		return
	}
	if unwritable != nil {
		r.warn("keyset records", "make the directory writable, or run doctor with a writable copy of it and install that copy's file",
			"%s lacks %d of the keysets and cannot be written, so every start trusts the nodes as at first use: %v",
			knownkeysets.File(file), missing, unwritable)
		return
	}
	r.warn("keyset records", "remove the cause that the client has logged, such as a full disk, and run doctor again",
		"%s still lacks %d of the keysets, so every start trusts the nodes as at first use", knownkeysets.File(file), missing)
}
