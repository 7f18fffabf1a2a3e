package inner

// A NodeStatus lies behind the Door of a client.NodeStatus.
type NodeStatus struct {
	// RequiresFullChecks has the keysets, by their IDs in hexadecimal, under which the node refuses
	// unchecked encryptions.
	RequiresFullChecks map[string]bool
}
