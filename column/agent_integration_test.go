//go:build integration

package column_test

import (
	"net/http/httptest"
	"testing"

	"github.com/tae/tae/client"
	"github.com/tae/tae/column"
	"github.com/tae/tae/internal/agent"
	"github.com/tae/tae/internal/testing/must"
)

func init() {
	column.StartAgent = func(t *testing.T, c *client.Client) string {
		a, err := agent.New(agent.Config{Client: c})
		must.Succeed(t, err)
		a.ServeColumns(nil)
		server := httptest.NewServer(a.Handler(nil, true))
		t.Cleanup(server.Close)
		return server.URL
	}
}
