//go:build system && !transparent

package requests

import (
	"testing"

	"github.com/tae/tae/internal/testing/scenarios"
)

func TestMain(m *testing.M) {
	// These search for key material, which must have its real form.
	scenarios.Main(m, TestLogsHoldNoSecrets, TestGameSentinels, TestMemoryTAE3)
}
