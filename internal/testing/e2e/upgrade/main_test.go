// Package upgrade tests clusters and clients that mix this version with an earlier one.
package upgrade

import (
	"testing"

	"github.com/tae/tae/internal/testing/e2e"
)

func TestMain(m *testing.M) {
	e2e.Main(m)
}
