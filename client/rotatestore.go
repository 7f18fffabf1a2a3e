package client

import (
	"github.com/tae/tae/internal/sdk/filestore"
	"github.com/tae/tae/internal/sdk/inner"
	"github.com/tae/tae/internal/sdk/storemeta"
	"github.com/tae/tae/internal/sdk/tokenlist"
)

// A runStore is a store with all that one run may use of it. A field is zero if the store lacks
// that ability, or if the options rule it out. Only examineStore tests the type of a store.
type runStore struct {
	Store
	batch       BatchStore
	keeper      Keeper
	sweeper     Sweeper
	identified  IdentifiedStore
	concurrency int
	shared      bool // applications write to it meanwhile

	files  *filestore.Run          // it is a FileStore
	listed *tokenlist.HeaderReader // it is a storage party's header list
	rows   bool                    // it holds the arguments of Rewrap, whose caller awaits a result for each
}

func examineStore(store Store, o RotateOptions) runStore {
	s := runStore{Store: store}
	s.batch, s.shared = store.(BatchStore)
	s.identified, _ = store.(IdentifiedStore)
	s.sweeper, _ = store.(Sweeper)
	if !o.NoKeep {
		s.keeper, _ = store.(Keeper)
	}
	switch store := store.(type) {
	case *FileStore:
		var ignored func(string, *storemeta.SkipError)
		if o.Ignored != nil {
			ignored = func(name string, why *storemeta.SkipError) { o.Ignored(name, (*SkipError)(why)) }
		}
		s.files = filestore.NewRun(inner.Of(store), ignored, o.Warn)
		s.Store = s.files
	case *tokenlist.HeaderReader:
		s.listed = store
	case *rowStore:
		s.rows = true
	case ConcurrentStore:
		s.shared = true
		s.concurrency = store.Concurrency()
	}
	// The store is only read, and whoever applies a token keeps no old object. The callback
	// need not be safe for concurrent use.
	if o.Tokens != nil {
		s.sweeper = nil
		s.keeper = nil
		s.concurrency = 0
	}
	return s
}
