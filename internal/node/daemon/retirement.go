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
	a.erasure(w, r, "destroy", epoch, func(e admin.Erasure) (admin.KeysetInfo, error) {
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
	a.erasure(w, r, "delete", 0, func(e admin.Erasure) (admin.KeysetInfo, error) {
		return a.result(name, 0, a.control.Keeper.Delete(r.Context(), name, e))
	})
}

// erasure checks an order, records it in the audit log and carries it out.
func (a *adminServer) erasure(w http.ResponseWriter, r *http.Request, op string, epoch uint16, f func(admin.Erasure) (admin.KeysetInfo, error)) {
	var e admin.Erasure
	err := decode(r, &e)
	if err == nil {
		err = a.control.Keeper.CheckWait(e)
	}
	if err != nil {
		admin.Reply(w, nil, err)
		return
	}
	detail := "now"
	if e.Cancel {
		op, detail = "cancel-"+op, ""
	} else if e.After != 0 {
		op, detail = "schedule-"+op, "after "+units.FormatDuration(e.After)
	}
	if e.WithoutBackup {
		detail += ", without backup"
	}
	a.act(w, op, r.PathValue("name"), int(epoch), detail, func() (admin.KeysetInfo, error) { return f(e) })
}

// result returns the state of an epoch after a command; 0 is the newest.
func (a *adminServer) result(name string, epoch uint16, err error) (info admin.KeysetInfo, _ error) {
	for _, k := range a.control.Keysets.Snapshot() {
		generated := k.HasKeys || k.Kind == keystate.DestroyedHere || k.Kind == keystate.Destroyed
		if k.Name == name && generated && (epoch == 0 || k.Epoch == epoch) {
			info = k.KeysetInfo
		}
	}
	return info, err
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
