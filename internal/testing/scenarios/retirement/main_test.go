//go:build system && !transparent

package retirement

import (
	"testing"

	"github.com/tae/tae/internal/testing/scenarios"
)

func TestMain(m *testing.M) {
	scenarios.Main(m, TestJointReshare, TestRecall)
}
