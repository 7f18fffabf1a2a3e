//go:build system

package dotbench

import (
	"testing"
)

func TestRunChecksProductsInBoundedMemory(t *testing.T) {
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
