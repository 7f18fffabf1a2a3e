package devcluster

import (
	"context"
	"encoding/json"
	"maps"
	"net/http"
	"strings"
)

// A document is a JSON object that is only ever encoded.
type document map[string]any

// describe responds to a question about the map. The agent judges the request's header, and its list of
// engines supplies the description of one, and the envelope of a reply.
func (l *likeVault) describe(r *http.Request, fill func(engine json.RawMessage, reply document) response) (response, error) {
	listed, err := askAgent(r.Context(), l.plain.agent, "sys/mounts", r.Header)
	if err != nil || listed.status != http.StatusOK {
		return listed, err
	}
	var decoded map[string]json.RawMessage
	if err := json.Unmarshal(listed.body, &decoded); err != nil {
		return response{}, err
	}

	own := l.plain.o.Mount + "/"
	reply := document{}
	for name, value := range decoded {
		if name != own {
			reply[name] = value
		}
	}
	return fill(decoded[own], reply), nil
}

func (l *likeVault) listMounts(r *http.Request) (response, error) {
	return l.describe(r, func(engine json.RawMessage, reply document) response {
		data := document{}
		for mount := range l.engines.keys() {
			data[mount+"/"] = engine
		}
		reply["data"] = data
		maps.Copy(reply, data) // as Vault does for older clients
		return encoded(http.StatusOK, reply)
	})
}

func (l *likeVault) readMount(r *http.Request) (response, error) {
	mount := strings.Trim(r.PathValue("name"), "/")
	switch {
	case l.isTuning(mount):
		return noRoute(r, remedyTune), nil
	case l.engines.keys()[mount] == nil:
		return response{}, refusal("No secret engine mount at " + mount + "/")
	}
	return askAgent(r.Context(), l.plain.agent, "sys/mounts/"+l.plain.o.Mount, r.Header)
}

const remedyTune = "an engine has no settings"

func (l *likeVault) isTuning(path string) bool {
	mount, found := strings.CutSuffix(path, "/tune")
	return found && l.engines.keys()[mount] != nil
}

func (l *likeVault) enable(_ context.Context, path string, f fields) (response, error) {
	mount := strings.Trim(path, "/")
	switch {
	case l.isTuning(mount):
		return failure(http.StatusNotFound, remedyTune), nil
	case f["type"] != "transit":
		return response{}, refusal("type must be transit; use Vault beside this server for other engines")
	}

	if err := l.engines.enable(mount); err != nil {
		return response{}, err
	}
	if mount != l.plain.o.Mount {
		l.notes.add(mount, noteOtherPath)
	}
	return response{status: http.StatusNoContent}, nil
}

func (l *likeVault) disable(_ context.Context, path string, _ fields) (response, error) {
	return response{status: http.StatusNoContent}, l.engines.disable(strings.Trim(path, "/"))
}
