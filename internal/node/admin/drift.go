package admin

import (
	"context"
	"net/http"
	"net/url"
	"time"

	"github.com/tae/tae/internal/cluster/drift"
)

// AskDrift has the node that runs in dir compare its clients and rights with those of the named nodes.
func AskDrift(ctx context.Context, dir string, nodes []string, within time.Duration) (result drift.Result, err error) {
	query := url.Values{"node": nodes, "within": {within.String()}}
	err = call(ctx, dir, http.MethodGet, "/drift?"+query.Encode(), nil, &result)
	return result, err
}
