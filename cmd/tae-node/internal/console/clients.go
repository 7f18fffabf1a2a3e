package console

import (
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/tae/tae/internal/base/wildcard"
	"github.com/tae/tae/internal/cli/doctor"
	"github.com/tae/tae/internal/node/setup"
)

// A grant is a client's rights under one keyset or pattern. A client without rights has one
// empty grant.
type grant struct {
	Client *setup.ClientInfo
	Keyset string
	Rights []setup.RightInfo
}

// Named returns the rights whose name, up to a colon, is one of names.
func (g grant) Named(names ...string) []setup.RightInfo {
	return slices.DeleteFunc(slices.Clone(g.Rights), func(r setup.RightInfo) bool {
		name, _, _ := strings.Cut(string(r.Right), ":")
		return !slices.Contains(names, name)
	})
}

func grants(now snapshot) (list []grant) {
	if now.Config == nil {
		return nil
	}
	access := setup.Access{Cluster: now.Cluster, Policy: now.Policy}
	for _, name := range slices.SortedFunc(maps.Keys(now.Cluster.Clients), compareNames) {
		client := access.Describe(name, now.At)
		if len(client.Keysets)+len(client.Objects) == 0 {
			list = append(list, grant{Client: &client})
		}
		for _, keyset := range slices.SortedFunc(maps.Keys(client.Keysets), compareNames) {
			list = append(list, grant{&client, keyset, client.Keysets[keyset]})
		}
	}
	return list
}

// objectGrants returns the unexpired object grants whose client matches filter, or whose identity
// starts with it.
func objectGrants(now snapshot, filter string) []setup.ObjectGrant {
	if now.Config == nil {
		return nil
	}
	patterns := namePatterns(filter)
	return slices.DeleteFunc(now.Policy.AllObjectGrants(), func(g setup.ObjectGrant) bool {
		return g.Expired(now.At) || !wildcard.Admits(patterns, g.Client) && !strings.HasPrefix(g.Object.String(), filter)
	})
}

type clientsPage struct {
	Grants  excerpt[grant]
	Objects excerpt[setup.ObjectGrant]
	Tasks   []task // such as files that the running node has not loaded
	Filter  string
}

func (s *Server) clients(r *http.Request, now snapshot) clientsPage {
	filter := strings.TrimSpace(r.FormValue("q"))
	patterns := namePatterns(filter)
	return clientsPage{
		first(slices.DeleteFunc(grants(now), func(g grant) bool { return !wildcard.Admits(patterns, g.Client.Name) })),
		first(objectGrants(now, strings.ToLower(filter))),
		slices.DeleteFunc(s.findings(now), func(t task) bool {
			return t.Subject != "policy" && t.Subject != "process" && t.Subject != doctor.AccessCheck
		}),
		filter,
	}
}
