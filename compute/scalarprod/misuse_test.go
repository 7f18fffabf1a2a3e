package scalarprod_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"testing"

	"github.com/tae/tae/compute/scalarprod"
	"github.com/tae/tae/internal/testing/breakoff"
	"github.com/tae/tae/internal/testing/must"
)

func TestMisusedState(t *testing.T) {
	request, state, err := scalarprod.NewRequest(t.Context(), []uint16{1, 2, 3}, 9)
	must.Succeed(t, err)
	var encoded, response bytes.Buffer
	must.Succeed(t, state.EncodeSecret(&encoded))
	must.Succeed(t, request.Respond(t.Context(), &response, func(yield func([]uint16, error) bool) { yield([]uint16{4, 5, 6}, nil) }))

	t.Run("broken source", func(t *testing.T) {
		breakoff.Sweep(t, []byte("[32]"), func(f *breakoff.Fault) ([]byte, error) {
			read, err := scalarprod.ReadState(f.Reader(encoded.Bytes()))
			if err != nil {
				return nil, err
			}
			products, err := read.Open(f.Reader(response.Bytes()))
			return fmt.Append(nil, products), err
		})
	})
	t.Run("wiped copy", func(t *testing.T) {
		copied := *state
		copied.Wipe()
		if products, err := state.Open(&response); err == nil {
			t.Errorf("Open: got %v, want an error", products)
		}
		if err := state.EncodeSecret(io.Discard); !errors.Is(err, scalarprod.ErrFormat) {
			t.Errorf("EncodeSecret: got %v, want ErrFormat", err)
		}
	})
}
