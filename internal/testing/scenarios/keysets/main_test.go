//go:build system && !transparent

package keysets

import (
	"testing"

	"github.com/tae/tae/internal/testing/scenarios"
)

func TestMain(m *testing.M) {
	scenarios.Main(m, TestEpochs, TestShareBackup)
}
