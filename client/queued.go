package client

import "context"

// queued returns the transport with a queue for the requests that a node refuses as too many. Even a query
// needs it: a node before 0.15.0 has one limit for all lanes, which this client's other requests can fill.
func (c *Client) queued() queuedTransport { return queuedTransport{c} }

type queuedTransport struct{ c *Client }

func (t queuedTransport) Call(ctx context.Context, place int, req []byte) ([]byte, error) {
	return t.c.queues.Send(ctx, t.c.transport, place, req)
}
