package doctor

import (
	"context"
	"errors"
	"time"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/base/ctxio"
	"github.com/tae/tae/internal/cluster/p2p"
	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/internal/sdk/inner"
)

// busyRemedy is for a node that is running and has its keys, so nothing needs to be started or restored.
const busyRemedy = "lower its load or give it more cores (docs/operations/alerts.md#the-nodes-are-overloaded); if it is idle, check its log and its disk"

// markBusy gives admin.KindBusy to the answers of nodes that were late, but have accepted this new client's connection.
func markBusy(ctx context.Context, c *client.Client, statuses []client.NodeStatus, answers []admin.NodeAnswer) {
	host, ok := inner.Of(c).Transport().(*p2p.Host)
	if !ok {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, askLimit)
	defer cancel()

	for i, n := range statuses {
		if answers[i].Kind != "" || !errors.Is(n.Err, context.DeadlineExceeded) {
			continue
		}
		// A status waits only a second longer than the other nodes take, and a busy node's handshake is slow too.
		connected, dialing := host.Connected(n.Index)
		for dialing && ctxio.Sleep(ctx, 10*time.Millisecond) {
			connected, dialing = host.Connected(n.Index)
		}
		if connected {
			answers[i].Kind = admin.KindBusy
		}
	}
}
