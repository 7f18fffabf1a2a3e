package daemon

import (
	"cmp"
	"fmt"
	"net/http"
	"strconv"

	"github.com/tae/tae/internal/base/units"
	"github.com/tae/tae/internal/cluster/keystate"
	"github.com/tae/tae/internal/node/admin"
	"github.com/tae/tae/internal/node/keysets"
)

func (a *adminServer) retirementRoutes(mux *http.ServeMux) {
	mux.HandleFunc("GET /keysets/{name}/usage", func(w http.ResponseWriter, r *http.Request) {
		u, err := a.control.Keeper.AskUsage(r.Context(), r.PathValue("name"))
		admin.Reply(w, u, err)
	})
	mux.Handle("POST /usages", withBody(func(w http.ResponseWriter, r *http.Request, b admin.Batch) {
		admin.Reply(w, a.control.Keeper.AskUsages(r.Context(), b.Targets), nil)
	}))
	mux.Handle("POST /erasures", withBody(a.orderAll))
	mux.HandleFunc("GET /epoch-uses", func(w http.ResponseWriter, r *http.Request) {
		admin.Reply(w, a.control.Keeper.RetiredInUse(r.Context(), r.FormValue("keysets")), nil)
	})
	mux.HandleFunc("POST /keysets/{name}/epochs/{epoch}/erasure", a.eraseEpoch)
	mux.HandleFunc("POST /keysets/{name}/deletion", a.deleteKeyset)
	mux.HandleFunc("POST /keysets/{name}/forget-store", a.forgetStore)
	mux.HandleFunc("POST /keysets/{name}/resume", func(w http.ResponseWriter, r *http.Request) {
		name := r.PathValue("name")
		a.act(w, "resume", name, 0, "", func() (admin.KeysetInfo, error) { return a.result(name, 0, a.control.Keeper.Resume(name)) })
	})
	mux.HandleFunc("GET /keysets/{name}/precautions", func(w http.ResponseWriter, r *http.Request) {
		review, err := a.control.Keeper.Review(r.Context(), r.PathValue("name"))
		review.Losses = a.control.Backups.Losses(r.PathValue("name"))
		admin.Reply(w, review, err)
	})
	mux.Handle("POST /keysets/{name}/acknowledge", withBody(a.acknowledge))
	for verb, disabled := range map[string]bool{"disable": true, "enable": false} {
		mux.HandleFunc("POST /keysets/{name}/"+verb, func(w http.ResponseWriter, r *http.Request) {
			name := r.PathValue("name")
			a.act(w, verb, name, 0, "", func() (admin.KeysetInfo, error) {
				return a.result(name, 0, a.control.Keeper.SetDisabled(name, disabled))
			})
		})
	}
}

func (a *adminServer) eraseEpoch(w http.ResponseWriter, r *http.Request) {
	number, err := strconv.ParseUint(r.PathValue("epoch"), 10, 16)
	if err != nil {
		http.NotFound(w, r)
		return
	}
	name, epoch := r.PathValue("name"), uint16(number)
	a.erasure(w, r, admin.Batch{Targets: []admin.Target{{Keyset: name, Epoch: epoch}}}, func(e admin.Erasure) (admin.KeysetInfo, error) {
		if e.After == 0 && !e.Cancel {
			return a.control.Keysets.Destroy(name, epoch, keysets.Destruction{WithoutBackup: e.WithoutBackup})
		}
		return a.result(name, epoch, a.control.Keeper.Schedule(r.Context(), name, epoch, e))
	})
}

func (a *adminServer) forgetStore(w http.ResponseWriter, r *http.Request) {
	var s admin.StoreName
	if err := decode(r, &s); err != nil {
		admin.Reply(w, nil, err)
		return
	}
	name := r.PathValue("name")
	a.act(w, "forget-store", name, 0, fmt.Sprintf("%.100q of %.64s", s.Name, cmp.Or(s.Reporter, "any reporter")), func() (admin.KeysetInfo, error) {
		return a.result(name, 0, a.control.Keeper.ForgetStore(name, s))
	})
}

func (a *adminServer) acknowledge(w http.ResponseWriter, r *http.Request, shown admin.Precautions) {
	var held []uint16
	for _, hold := range shown.Holds {
		held = append(held, hold.Epoch)
	}
	name := r.PathValue("name")
	detail := fmt.Sprintf("held epochs %v, uncovered epochs %v, removed writers %v", held, shown.Uncovered, shown.RemovedWriters)
	var lost string // first, since the detail may be cut
	for _, loss := range shown.Losses {
		lost += fmt.Sprintf("purged epoch %d in store %q of %s, ", loss.Epoch, loss.Store.Name, loss.Store.Reporter)
	}
	a.act(w, "acknowledge", name, 0, fmt.Sprintf("%.512s", lost+detail), func() (admin.KeysetInfo, error) {
		return a.result(name, 0, a.control.Keeper.Acknowledge(r.Context(), name, shown))
	})
}

func (a *adminServer) deleteKeyset(w http.ResponseWriter, r *http.Request) {
	name := r.PathValue("name")
	a.erasure(w, r, admin.Batch{Targets: []admin.Target{{Keyset: name}}, Delete: true}, func(e admin.Erasure) (admin.KeysetInfo, error) {
		return a.result(name, 0, a.control.Keeper.Delete(r.Context(), name, e))
	})
}

// erasure reads the order for a batch of one, which need not have a wait, records it and carries it out.
func (a *adminServer) erasure(w http.ResponseWriter, r *http.Request, b admin.Batch, f func(admin.Erasure) (admin.KeysetInfo, error)) {
	err := decode(r, &b.Order)
	if err == nil {
		err = a.recordOrders(b)
	}
	if err != nil {
		admin.Reply(w, nil, err)
		return
	}
	info, err := f(b.Order)
	admin.Reply(w, info, err)
}

// orderAll records all orders of a batch before it carries out any.
func (a *adminServer) orderAll(w http.ResponseWriter, r *http.Request, b admin.Batch) {
	if b.Order.After == 0 && !b.Order.Cancel {
		admin.Reply(w, nil, fmt.Errorf("%w: a batch requires --after or --cancel", admin.ErrUsage))
		return
	}
	if err := a.recordOrders(b); err != nil {
		admin.Reply(w, nil, err)
		return
	}
	errs := a.control.Keeper.Order(r.Context(), b)
	states := a.states(b.Targets...)
	var results []admin.Result[admin.KeysetInfo]
	for i, t := range b.Targets {
		results = append(results, admin.ResultOf(states[t], errs[i]))
	}
	admin.Reply(w, results, nil)
}

// recordOrders checks the wait, and writes a line for each target to the audit log.
func (a *adminServer) recordOrders(b admin.Batch) error {
	if err := a.control.Keeper.CheckWait(b.Order); err != nil {
		return err
	}
	op, detail := "destroy", "now"
	if b.Delete {
		op = "delete"
	}
	if b.Order.Cancel {
		op, detail = "cancel-"+op, ""
	} else if b.Order.After != 0 {
		op, detail = "schedule-"+op, "after "+units.FormatDuration(b.Order.After)
	}
	if b.Order.WithoutBackup {
		detail += ", without backup"
	}
	for _, t := range b.Targets {
		if err := a.control.RecordCommand(op, t.Keyset, int(t.Epoch), detail); err != nil {
			return fmt.Errorf("command refused: cannot write the audit log: %w", err)
		}
	}
	return nil
}

// result returns the state of an epoch after a command; 0 is the newest.
func (a *adminServer) result(name string, epoch uint16, err error) (admin.KeysetInfo, error) {
	t := admin.Target{Keyset: name, Epoch: epoch}
	return a.states(t)[t], err
}

// states describes the epochs of the targets' keysets, and under epoch 0 the newest.
func (a *adminServer) states(targets ...admin.Target) map[admin.Target]admin.KeysetInfo {
	wanted, states := map[string]bool{}, map[admin.Target]admin.KeysetInfo{}
	for _, t := range targets {
		wanted[t.Keyset] = true
	}
	for _, k := range a.control.Keysets.SelectNamed(wanted) {
		if k.HasKeys || k.Kind == keystate.DestroyedHere || k.Kind == keystate.Destroyed {
			states[admin.Target{Keyset: k.Name, Epoch: k.Epoch}] = k.KeysetInfo
			states[admin.Target{Keyset: k.Name}] = k.KeysetInfo
		}
	}
	return states
}

// describePublic is describe for the operations port, which must not name clients or stores.
func (a *adminServer) describePublic() admin.NodeStatus {
	s := a.describe()
	for _, k := range s.Keysets {
		if d := cmp.Or(k.Destruction, k.Deletion); d != nil {
			d.Reason = ""
		}
		if k.Recall != nil {
			k.Recall.Clients = nil
		}
		for i := range k.ErasedReads {
			k.ErasedReads[i].Client = ""
		}
	}
	return s
}
