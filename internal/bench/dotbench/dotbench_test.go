package dotbench

import (
	"testing"

	"github.com/tae/tae/internal/testing/testtier"
)

func TestRunChecksProductsInBoundedMemory(t *testing.T) {
	testtier.Long(t)
	r, err := Run(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if r.Allocated > 4<<20 {
		t.Errorf("one product allocates %d bytes", r.Allocated)
	}
	if err := r.Print(t.Output()); err != nil {
		t.Fatal(err)
	}
}
