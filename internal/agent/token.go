package agent

import (
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"os"

	"github.com/tae/tae/internal/base/atomicfile"
	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/internal/secret"
)

// minToken is the length in characters of the shortest token: 128 bits as hexadecimal.
const minToken = 32

// LoadToken reads the token that clients on loopback must show, or makes one of 256 bits
// where there is no such file. The file must pass the checks of config.ReadOwn. Errors
// never show what it holds.
func LoadToken(file string) (secret.Bytes, error) {
	token, err := ReadToken(file)
	if errors.Is(err, os.ErrNotExist) {
		return makeToken(file)
	}
	return token, err
}

// ReadToken is LoadToken for a file that must exist.
func ReadToken(file string) (secret.Bytes, error) {
	b, err := config.ReadOwn(file)
	if err != nil {
		return secret.Bytes{}, fmt.Errorf("%w: token: %w", config.ErrConfig, err)
	}
	if len(b) < minToken || len(b) > 1024 {
		clear(b)
		return secret.Bytes{}, fmt.Errorf("%w: token: %s must contain %d to 1024 characters; remove it to generate a new one", config.ErrConfig, file, minToken)
	}
	for _, c := range b {
		if c <= ' ' || c > '~' { // clients refuse to send it
			clear(b)
			return secret.Bytes{}, fmt.Errorf("%w: token: %s must contain only printable ASCII without spaces", config.ErrConfig, file)
		}
	}
	return secret.New(b), nil
}

// makeToken never replaces a file. It writes no line ending, which some clients would send.
func makeToken(file string) (secret.Bytes, error) {
	raw := make([]byte, 32)
	rand.Read(raw) // does not fail
	token := secret.New([]byte(hex.EncodeToString(raw)))
	clear(raw)
	err := atomicfile.WriteBytes(file, token.Expose(), atomicfile.Options{Exclusive: true, Secret: true})
	if err != nil {
		return secret.Bytes{}, fmt.Errorf("%w: token: %w", config.ErrConfig, err)
	}
	return token, nil
}
