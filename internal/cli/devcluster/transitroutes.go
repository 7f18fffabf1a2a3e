package devcluster

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"net/http"
	"net/http/httputil"
	"net/url"
	"slices"
	"time"

	"github.com/tae/tae/internal/base/ctxio"
)

const (
	// maxRequest is Vault's limit on a body, in bytes. The agent applies its own, which is lower.
	maxRequest = 32 << 20
	// metadataLag is longer than the agent keeps the state of a keyset.
	metadataLag = 5 * time.Second
)

// A transitHandler responds to the requests of a Transit. It is safe for concurrent use.
type transitHandler struct {
	o         TransitOptions
	agent     http.RoundTripper
	operators *operators
	notes     *notes
	proxy     http.Handler // to the agent
	mux       *http.ServeMux
}

func newTransitHandler(c *Cluster, agent http.RoundTripper, o TransitOptions) *transitHandler {
	h := &transitHandler{o: o, agent: agent, operators: newOperators(c), mux: http.NewServeMux()}
	h.notes = &notes{log: h.operators.log}
	h.proxy = &httputil.ReverseProxy{
		Rewrite:        func(r *httputil.ProxyRequest) { r.SetURL(&url.URL{Scheme: "http", Host: agentHost}) },
		Transport:      agent,
		ModifyResponse: h.notes.noteMissingKey,
		ErrorHandler:   func(w http.ResponseWriter, r *http.Request, err error) { responseTo(err).ServeHTTP(w, r) },
	}
	write := func(path string, handler http.Handler) {
		h.mux.Handle("POST "+path, handler)
		h.mux.Handle("PUT "+path, handler)
	}

	// Some clients send the mount team/transit as team%2Ftransit.
	for _, mount := range slices.Compact([]string{o.Mount, url.PathEscape(o.Mount)}) {
		key := "/v1/" + mount + "/keys/{name}"
		write(key, h.order(h.create))
		write(key+"/rotate", h.order(h.rotate))
		write(key+"/config", h.order(h.configure))
		write(key+"/trim", failure(http.StatusMethodNotAllowed, remedyTrim))
		h.mux.Handle("DELETE "+key, h.order(h.delete))
		for _, slash := range []string{"", "/{$}"} {
			write("/v1/sys/mounts/"+mount+slash, h.order(enable))
			h.mux.Handle("DELETE /v1/sys/mounts/"+mount+slash, failure(http.StatusMethodNotAllowed, remedyDisable))
		}
	}
	// The agent refuses these too, but its remedies are for its own flags.
	write("/v1/sys/mounts/", failure(http.StatusNotFound, remedyMount))
	h.mux.Handle("/v1/auth/", failure(http.StatusNotFound, remedyToken))
	h.mux.Handle("/v1/auth/token/", h.proxy)
	h.mux.Handle("/", h.proxy)
	return h
}

func (h *transitHandler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if why := whyDenied(r, h.o.Token); why != "" {
		failure(http.StatusForbidden, "permission denied: "+why).ServeHTTP(w, r)
		return
	}

	// The server closes a request's body once the response begins, which would abort a proxy that still reads it.
	body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, maxRequest))
	if err != nil {
		responseTo(err).ServeHTTP(w, r)
		return
	}
	buffered := *r
	buffered.Body = io.NopCloser(bytes.NewReader(body))
	h.mux.ServeHTTP(w, &buffered)
}

// An order is a request that would need the operators in production. name is that of its key, if it has one.
type order func(ctx context.Context, name string, f fields) (response, error)

func (h *transitHandler) order(do order) responder {
	return func(r *http.Request) (response, error) { return h.checkAndDo(r, do) }
}

// A responder is a handler that returns its response, or an error in its place.
type responder func(*http.Request) (response, error)

func (respond responder) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	result, err := respond(r)
	if err != nil {
		result = responseTo(err)
	}
	result.ServeHTTP(w, r)
}

func (h *transitHandler) checkAndDo(r *http.Request, do order) (response, error) {
	// The agent judges the header first, so that an order for a namespace, for example, changes nothing.
	verdict, err := askAgent(r.Context(), h.agent, "sys/mounts", r.Header)
	if err != nil || verdict.status != http.StatusOK {
		return verdict, err
	}
	f, err := readFields(r.Body)
	if err != nil {
		return response{}, err
	}
	return do(r.Context(), r.PathValue("name"), f)
}

func enable(_ context.Context, _ string, f fields) (response, error) {
	if f["type"] != "transit" {
		return response{}, refusal("type must be transit; " + remedyMount)
	}
	return response{status: http.StatusNoContent}, nil
}

func (h *transitHandler) create(ctx context.Context, name string, f fields) (response, error) {
	if err := f.checkNewKey(); err != nil {
		return response{}, err
	}
	if err := h.operators.create(name); err != nil {
		return response{}, err
	}
	return h.readKey(ctx, name, func(k keyVersions) bool { return k.Latest > 0 })
}

func (h *transitHandler) rotate(ctx context.Context, name string, _ fields) (response, error) {
	epoch, err := h.operators.rotate(name)
	if err != nil {
		return response{}, err
	}
	return h.readKey(ctx, name, func(k keyVersions) bool { return k.Latest >= epoch })
}

func (h *transitHandler) configure(ctx context.Context, name string, f fields) (response, error) {
	first, err := f.keySettings()
	if err != nil {
		return response{}, err
	}
	if err := h.operators.configure(name, first); err != nil {
		return response{}, err
	}
	return h.readKey(ctx, name, func(k keyVersions) bool { return first == 0 || k.MinDecryption == first })
}

func (h *transitHandler) delete(ctx context.Context, name string, _ fields) (response, error) {
	if err := h.operators.delete(name); err != nil {
		return response{}, err
	}
	_, err := h.readKey(ctx, name, func(k keyVersions) bool { return k.Latest == 0 })
	return response{status: http.StatusNoContent}, err
}

// keyVersions is a part of a key's metadata. It is zero for a key that cannot be read.
type keyVersions struct {
	Latest        uint16 `json:"latest_version"`
	MinDecryption uint16 `json:"min_decryption_version"`
}

// readKey returns the agent's metadata of a key once it shows an order, which a test is likely to check next.
// Another caller may undo the order meanwhile, so any metadata will do after metadataLag.
func (h *transitHandler) readKey(ctx context.Context, name string, showsOrder func(keyVersions) bool) (response, error) {
	deadline := time.Now().Add(metadataLag)
	for {
		key, err := askAgent(ctx, h.agent, h.o.Mount+"/keys/"+name, nil)
		var decoded struct{ Data keyVersions }
		if err == nil {
			err = json.Unmarshal(key.body, &decoded)
		}
		if err != nil || showsOrder(decoded.Data) || time.Now().After(deadline) || !ctxio.Sleep(ctx, 100*time.Millisecond) {
			return key, err
		}
	}
}
