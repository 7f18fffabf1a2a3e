//go:build system && !transparent

package membership

import (
	"testing"

	"github.com/tae/tae/internal/testing/scenarios"
)

func TestMain(m *testing.M) {
	scenarios.Main(m, TestRefresh, TestReshare, TestRepair)
}
