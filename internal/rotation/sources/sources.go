// Package sources is the registry of the kinds of locations that can be rotated.
package sources

import (
	"github.com/tae/tae/internal/rotation"
	"github.com/tae/tae/internal/rotation/files"
	"github.com/tae/tae/internal/rotation/s3"
	"github.com/tae/tae/internal/rotation/sql"
)

// Default returns every source with its default settings.
func Default() rotation.Sources {
	return rotation.Sources{
		files.Kind: files.Source{},
		sql.Kind:   sql.Source{},
		s3.Kind:    s3.Source{},
	}
}
