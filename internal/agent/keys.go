package agent

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strconv"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/agent/transit"
	"github.com/tae/tae/internal/base/vaultapi"
	"github.com/tae/tae/internal/cluster/serving"
	"github.com/tae/tae/internal/sdk/fanout"
	"github.com/tae/tae/internal/sdk/inner"
)

// dataKey makes a data key. Its type is plaintext or wrapped.
func (a *Agent) dataKey(ctx context.Context, c *call) answer {
	kind, name := c.PathValue("type"), c.PathValue("name")
	if kind != "plaintext" && kind != "wrapped" {
		return answer{err: fmt.Errorf("%w: invalid path, must be 'plaintext' or 'wrapped'", errInput)}
	}
	want, err := decodeDataKey(c.body, a.forwards(encrypting))
	if err != nil {
		return answer{err: invalid(err)}
	}
	k, _, err := a.keyset(ctx, name)
	if err != nil {
		return answer{err: err}
	}
	if want.foreign != nil {
		return a.vaultDataKey(ctx, c, k, want)
	}
	if want.version != 0 {
		info, err := a.look(ctx, k)
		if err != nil {
			return answer{keyset: name, err: err}
		}
		if err := checkVersion(want.version, info.Epoch); err != nil {
			return answer{keyset: name, err: invalid(err)}
		}
	}
	d, err := k.DataKey(ctx, want.size, want.aad)
	if err != nil {
		return answer{keyset: name, err: aboutKey(err)}
	}
	defer d.Wipe()
	version, err := transit.Version(d.Wrapped)
	if err != nil {
		return answer{keyset: name, err: err}
	}
	return want.answer(c, d.ExposeKey(), d.Wrapped, version)
}

func (r *dataKeyRequest) answer(c *call, key, wrapped []byte, version int) answer {
	data := document{"ciphertext": string(transit.AppendCiphertext(nil, wrapped, version)), "key_version": version}
	if c.PathValue("type") == "plaintext" {
		data["plaintext"] = bytes.Clone(key)
	}
	return ok(c.PathValue("name"), data, r.warnings...)
}

// key is what transit says of a key, as far as it has a meaning here.
type key struct {
	Name        string           `json:"name"`
	Type        string           `json:"type"`
	Keys        map[string]int64 `json:"keys"` // creation times, which are not known: 0
	Latest      int              `json:"latest_version"`
	MinDecrypt  int              `json:"min_decryption_version"`
	MinEncrypt  int              `json:"min_encryption_version"` // 0: the latest
	MinStored   int              `json:"min_available_version"`
	Encrypts    bool             `json:"supports_encryption"`
	Decrypts    bool             `json:"supports_decryption"`
	Derives     bool             `json:"supports_derivation"`
	Signs       bool             `json:"supports_signing"`
	Derived     bool             `json:"derived"`
	Exportable  bool             `json:"exportable"`
	Backup      bool             `json:"allow_plaintext_backup"`
	Deletable   bool             `json:"deletion_allowed"`
	Imported    bool             `json:"imported_key"`
	AutoRotate  int              `json:"auto_rotate_period"` // seconds
	KeysetID    string           `json:"tae_keyset"`
	Suite       string           `json:"tae_suite"`
	Members     int              `json:"tae_nodes"`
	Threshold   int              `json:"tae_threshold"`
	WrappedSize int              `json:"tae_wrapped_key_bytes"`
	State       serving.State    `json:"tae_state"`
}

// notFound is transit's response to reading an unknown key or an empty list.
var notFound = answer{code: http.StatusNotFound, data: document{"errors": []string{}}}

// key reads or creates a key. As in transit, a request to create one that exists only reads it.
func (a *Agent) key(ctx context.Context, c *call) answer {
	if c.Method == http.MethodGet {
		return a.readKey(ctx, c)
	}
	b, err := decodeBody(c.body, 0)
	if err == nil && b.Convergent { // the caller would go on to compare ciphertexts
		err = b.refused()
	}
	if err != nil {
		return answer{err: invalid(err)}
	}
	if ans := a.readKey(ctx, c); ans.code != http.StatusNotFound {
		a.holdDeletion(ctx, c.PathValue("name"))
		return ans
	}
	return a.createKey(ctx, c)
}

func (a *Agent) readKey(ctx context.Context, c *call) answer {
	described, err := a.describeKey(ctx, c.PathValue("name"))
	if err != nil && statusOf(err) == http.StatusBadRequest {
		return notFound
	}
	if err != nil {
		return answer{err: err}
	}
	return ok(described.Name, described)
}

func (a *Agent) describeKey(ctx context.Context, name string) (key, error) {
	k, info, err := a.keyset(ctx, name)
	if err == nil {
		info, err = a.look(ctx, k) // the version may have changed
	}
	if err != nil {
		return key{}, a.explain(name, err)
	}
	// The client keeps a certificate whatever has become of its keyset or epoch.
	state := a.state(k.Name())
	if state.State == serving.StateDeleted || state.State == serving.StateDenied {
		return key{}, errorOf(k.Name(), state)
	}
	described := describe(info, state.Verdict)
	described.Name = name
	described.Type = cmp.Or(a.cfg.KeyType, described.Type)
	described.AutoRotate = int(a.period(ctx, k.Name()).Seconds())
	return described, nil
}

func describe(info *client.KeysetInfo, state serving.Verdict) key {
	k := key{Name: info.Name, Type: info.Suite, Keys: map[string]int64{}, Latest: info.Epoch, MinDecrypt: info.Epoch, Encrypts: true, Decrypts: true,
		KeysetID: info.ID, Suite: info.Suite, Members: info.N, Threshold: info.T, WrappedSize: info.WrappedKeySize, MinStored: info.Epoch, State: state.State}
	for _, epoch := range info.Epochs {
		if slices.Contains(state.Destroyed, epoch) {
			continue
		}
		k.Keys[strconv.Itoa(epoch)] = 0
		k.MinStored = min(k.MinStored, epoch)
		if !slices.Contains(state.Closed, epoch) {
			k.MinDecrypt = min(k.MinDecrypt, epoch)
		}
	}
	return k
}

// lookupsInFlight bounds the certificates that a listing fetches at once. A node takes 128
// requests of one client by default, and other callers need some of them.
const lookupsInFlight = 100

// listKeys lists the served keysets.
func (a *Agent) listKeys(ctx context.Context, c *call) answer {
	page, err := vaultapi.ParsePage(c.URL.Query())
	if err != nil {
		return answer{err: invalid(err)}
	}
	keys, err := a.certifiedKeysets(ctx, page)
	if err != nil {
		return answer{err: err}
	}
	if len(keys) == 0 {
		return notFound
	}
	return ok("", document{"keys": keys})
}

// certifiedKeysets returns a page of the served key names. A name that a node reports counts only with a
// certificate. A page is short only at the end of the list, since callers may stop there.
func (a *Agent) certifiedKeysets(ctx context.Context, page vaultapi.Page) ([]string, error) {
	reported, err := a.reportedKeysets(ctx)
	if err != nil {
		return nil, err
	}
	reported = slices.AppendSeq(reported, maps.Keys(a.cfg.Keys))
	slices.Sort(reported)
	rest := page.Rest(slices.Compact(reported))

	var keys []string
	for len(rest) > 0 && len(keys) < page.Limit {
		candidates := rest[:min(len(rest), page.Limit-len(keys))]
		rest = rest[len(candidates):]
		served, err := a.servedAmong(ctx, candidates)
		if err != nil {
			return nil, err
		}
		keys = append(keys, served...)
	}
	return keys, nil
}

func (a *Agent) servedAmong(ctx context.Context, names []string) (served []string, err error) {
	faults := fanout.Errors(len(names), lookupsInFlight, func(i int) error {
		_, _, err := a.find(ctx, names[i])
		return err
	})
	for i, name := range names {
		if err := faults[i]; err == nil {
			served = append(served, name)
		} else if code := statusOf(err); code != http.StatusBadRequest && code != http.StatusForbidden {
			return nil, err
		}
	}
	return served, nil
}

// reportedKeysets returns the sorted names of the keysets that are active.
func (a *Agent) reportedKeysets(ctx context.Context) ([]string, error) {
	listing, err := inner.Of(a.client()).List(ctx, inner.StatusScope{})
	if err != nil {
		return nil, err
	}
	var reported []string
	for name, k := range listing.Keysets {
		if k.Epoch > 0 && !k.Disabled {
			reported = append(reported, name)
		}
	}
	slices.Sort(reported)
	return reported, nil
}
