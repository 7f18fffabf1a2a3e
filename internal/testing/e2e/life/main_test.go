// Package life tests a cluster's whole life: it follows the manual's procedures in a drawn order,
// and compares the cluster with a model after each. A new feature adds a row to procedures.
package life

import (
	"testing"

	"github.com/tae/tae/internal/testing/e2e"
)

func TestMain(m *testing.M) {
	e2e.Main(m)
}
