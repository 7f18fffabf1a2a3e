package app

import (
	"io"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/cluster/config"
)

// A HeaderReport is what inspect prints, as text or as JSON.
type HeaderReport interface {
	// KeysetFields returns the keyset's ID and the field that --resolve fills.
	KeysetFields() (id string, name *string)
	Print(io.Writer) error
}

// AuthorText returns the name and public key of an author.
func AuthorText(cl *client.Client, author [32]byte) string {
	key := config.PublicKey(author).String()
	if name := cl.NameOf(author); name != "" {
		return name + ", " + key
	}
	return key + ", which the cluster file does not name"
}
