package admin

// The operations port authenticates nobody, so it must name no client and no store. A field is public only if
// this file copies it. Each struct is copied field by field, so that a new field is private at any depth.

// Public returns the part of the status that anybody may see.
func (s NodeStatus) Public() NodeStatus {
	return NodeStatus{
		Schema:             s.Schema,
		Node:               s.Node,
		Index:              s.Index,
		Cluster:            s.Cluster,
		ClusterHash:        s.ClusterHash,
		Software:           s.Software,
		Addrs:              s.Addrs,
		Peers:              eachPublic(s.Peers, PeerInfo.public),
		Keysets:            eachPublic(s.Keysets, KeysetInfo.public),
		AuditLines:         s.AuditLines,
		AuditHead:          s.AuditHead,
		RequirePostQuantum: s.RequirePostQuantum,
		RequireFullChecks:  s.RequireFullChecks,
	}
}

func (p PeerInfo) public() PeerInfo {
	return PeerInfo{
		Name:        p.Name,
		Index:       p.Index,
		Connected:   p.Connected,
		Addr:        p.Addr,
		RTTMillis:   p.RTTMillis,
		Error:       p.Error,
		Blocked:     p.Blocked,
		KeyExchange: p.KeyExchange,
	}
}

func (k KeysetInfo) public() KeysetInfo {
	return KeysetInfo{
		Name:       k.Name,
		ID:         k.ID,
		Suite:      k.Suite,
		N:          k.N,
		T:          k.T,
		Modes:      k.Modes,
		Epoch:      k.Epoch,
		Attempt:    k.Attempt,
		Version:    k.Version,
		Generation: k.Generation,
		LastEpoch:  k.LastEpoch,
		Members:    k.Members,
		State:      k.State,
		Serving:    k.Serving,
		Missing:    k.Missing,
		Problems:   k.Problems,

		Proposer:       k.Proposer,
		ChangesHolders: k.ChangesHolders,
		NewEra:         k.NewEra,
		UpgradeClients: k.UpgradeClients,
		Replaced:       k.Replaced,
		Newcomer:       k.Newcomer,
		Exposed:        k.Exposed,
		Proposal:       k.Proposal,
		NotAutomatic:   k.NotAutomatic,
		RepairsAsked:   k.RepairsAsked,

		AgeSeconds:    k.AgeSeconds,
		OpenSeconds:   k.OpenSeconds,
		Uses:          k.Uses,
		LastUse:       k.LastUse,
		ExpirySeconds: k.ExpirySeconds,

		Disabled:          k.Disabled,
		Deleted:           k.Deleted,
		Leftover:          k.Leftover,
		Destruction:       k.Destruction.public(),
		Deletion:          k.Deletion.public(),
		Archive:           k.Archive.public(),
		Recall:            k.Recall.public(),
		WillFollow:        k.WillFollow,
		Rotation:          k.Rotation.public(),
		ErasedReads:       eachPublic(k.ErasedReads, ErasedRead.public),
		Unscheduled:       k.Unscheduled,
		DeletionCancelled: k.DeletionCancelled,
	}
}

func (d *Destruction) public() *Destruction {
	if d == nil {
		return nil
	}
	return &Destruction{
		State:           d.State,
		Due:             d.Due,
		Unattended:      d.Unattended,
		IgnoreStores:    d.IgnoreStores,
		Precautionary:   d.Precautionary,
		WaitSeconds:     d.WaitSeconds,
		OrderedSeconds:  d.OrderedSeconds,
		CancelledBy:     d.CancelledBy,
		Unordered:       d.Unordered,
		WaitingFor:      d.WaitingFor,
		WaitingUntil:    d.WaitingUntil,
		Following:       d.Following,
		HeldWaitSeconds: d.HeldWaitSeconds,
		HeldWaitOrdered: d.HeldWaitOrdered,
		AwaitsPass:      d.AwaitsPass,
		PendingSince:    d.PendingSince,
		Command:         d.Command,
	}
}

func (a *Archive) public() *Archive {
	if a == nil {
		return nil
	}
	return &Archive{
		Here:        a.Here,
		Until:       a.Until,
		Holders:     a.Holders,
		Unknown:     a.Unknown,
		Unconfirmed: a.Unconfirmed,
		Lost:        a.Lost,
		PurgedBy:    a.PurgedBy,
	}
}

func (r *Recall) public() *Recall {
	if r == nil {
		return nil
	}
	return &Recall{
		Keyset:    r.Keyset,
		Epoch:     r.Epoch,
		Until:     r.Until,
		Described: r.Described,
		Members:   r.Members,
		ToDecrypt: r.ToDecrypt,
		ToRotate:  r.ToRotate,
		PerClient: eachPublic(r.PerClient, RecalledFor.public),
	}
}

func (r RecalledFor) public() RecalledFor {
	return RecalledFor{Until: r.Until, Members: r.Members}
}

func (r *Rotation) public() *Rotation {
	if r == nil {
		return nil
	}
	return &Rotation{
		PeriodSeconds:       r.PeriodSeconds,
		CloseAfterSeconds:   r.CloseAfterSeconds,
		DestroyAfterSeconds: r.DestroyAfterSeconds,
	}
}

func (r ErasedRead) public() ErasedRead {
	return ErasedRead{Epoch: r.Epoch, Requests: r.Requests, New: r.New, Last: r.Last, Transient: r.Transient}
}

// eachPublic keeps a nil list nil and an empty one empty, since their JSON differs.
func eachPublic[T any](list []T, public func(T) T) []T {
	if list == nil {
		return nil
	}
	copied := make([]T, len(list))
	for i, item := range list {
		copied[i] = public(item)
	}
	return copied
}
