package rotator

import (
	"os"

	"github.com/tae/tae/internal/sdk/inner"
	"github.com/tae/tae/internal/sdk/storemeta"
)

// checkArriving holds back a whole file if Options.Arriving selects it for one of its objects. A write
// after this check changes the file's version, and so fails its replacement.
func (r *rotation) checkArriving(e *entry) {
	if r.o.Arriving == nil || r.store.files == nil || !e.hasPending() {
		return
	}
	path := r.store.files.Path(e.Name)
	info, err := os.Lstat(path)
	if err != nil {
		return // the replacement meets that error too
	}

	for m := range e.pending {
		file := inner.OldFile{
			Path: path, Size: info.Size(), Modified: info.ModTime(), Binary: m.text == nil,
			Keyset: m.result.Keyset, Epoch: m.result.Epoch,
		}
		if r.o.Arriving(file) {
			m.holdBack(storemeta.ReasonArriving)
			m.result.Part = 0
			e.objects = []moving{*m}
			return
		}
	}
}
