package devcluster

import "context"

// StartSpare starts the next node, whose directory the caller has prepared beside the others, and
// waits until it responds. No other method may be running.
func (c *Cluster) StartSpare(ctx context.Context) error {
	i := len(c.nodes) + 1
	c.nodes = append(c.nodes, &child{dir: c.dir(i)})
	if err := c.StartNode(i); err != nil {
		return err
	}
	return c.AwaitNode(ctx, i)
}
