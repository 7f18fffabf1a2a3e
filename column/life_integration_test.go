//go:build integration

package column

import (
	"testing"

	"github.com/tae/tae/internal/testing/sqltest"
)

func TestIntegrationLives(t *testing.T) {
	server := sqltest.StartPostgres(t)
	runLives(t, func(t *testing.T) string { return server.NewDatabase(t) + "&synchronous_commit=off" })
}
