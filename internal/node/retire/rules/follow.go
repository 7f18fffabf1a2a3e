package rules

// A Deletion is what a node with order_approvals knows about a keyset that it still holds
// (docs/spec/orders.md).
type Deletion struct {
	Needed    int  // the members that it takes to erase
	BeyondUse bool // so many have signed the destruction of every epoch that this node holds
	Deleters  int  // the members whose status shows the keyset as deleted

	Scheduled   bool // the deletion has a wait or a hold here
	Interrupted bool // only because this node was restored during its wait
	Cancelled   bool // the operator has cancelled the deletion, or the destruction of an epoch
	Recalling   bool
}

// MayFollow reports whether the node may begin a wait for the deletion. The signatures do not suffice:
// a node that was restored may hold only epochs that the others have retired and destroyed since.
func (d Deletion) MayFollow() bool {
	deleted := d.BeyondUse && d.Deleters >= d.Needed
	decided := d.Scheduled && !d.Interrupted
	return deleted && !decided && !d.Cancelled && !d.Recalling
}

// WillFollow reports whether MayFollow is to be expected once so many more members have deleted the keyset.
// If enough have done so already, something else keeps the node from following. It is for display only.
func (d Deletion) WillFollow(waiting int) bool {
	later := d
	later.BeyondUse = true
	later.Deleters += waiting
	return d.MayFollow() || d.Deleters < d.Needed && later.MayFollow()
}
