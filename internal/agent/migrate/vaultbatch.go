package migrate

import (
	"cmp"
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strconv"

	"github.com/tae/tae/internal/agent/transit"
	"github.com/tae/tae/internal/cli/exit"
	"github.com/tae/tae/internal/secret"
)

// vaultItems bounds the items of one request. By default, OpenBao refuses a request with more
// than 1,000 JSON strings, names of fields included, and an item has up to nine.
const vaultItems = 100

// An Operation is a path of the transit engine.
type Operation string

// The operations that Vault is asked for.
const (
	Encrypt Operation = "encrypt"
	Decrypt Operation = "decrypt"
	Rewrap  Operation = "rewrap"
)

// An Item is a value for Vault, as an application sent it.
type Item struct {
	Data []byte // the plaintext for Encrypt, and otherwise the text of a ciphertext
	Binding
	Version int // of Vault's key, for Encrypt and Rewrap; 0 means the latest
}

// A Result is what Vault made of an Item.
type Result struct {
	// Data is the plaintext for Decrypt, which the caller must wipe. Otherwise it is the payload
	// of a ciphertext, whose text transit.AppendCiphertext makes with Version.
	Data    []byte
	Version int
	Err     error
}

type vaultItem struct {
	Plaintext  *string `json:"plaintext,omitempty"` // base64; an empty one must be sent
	Ciphertext string  `json:"ciphertext,omitempty"`
	Context    []byte  `json:"context,omitempty"`
	AAD        []byte  `json:"associated_data,omitempty"`
	Version    int     `json:"key_version,omitempty"`
	Reference  string  `json:"reference"`
}

type vaultResult struct {
	Plaintext  []byte `json:"plaintext"`
	Ciphertext string `json:"ciphertext"`
	Error      string `json:"error"`
	Reference  string `json:"reference"`
}

// decrypt gives each value its plaintext or an error, with the configured key.
func (v *Vault) decrypt(ctx context.Context, values []*value) error {
	items := make([]Item, len(values))
	for i, x := range values {
		items[i] = Item{Data: x.old, Binding: x.Binding}
	}
	results, err := v.applyToStored(ctx, Decrypt, items)
	for i, r := range results {
		if r.Err == nil {
			values[i].plaintext = secret.New(r.Data)
		} else if errors.Is(r.Err, ErrRejected) || r.Err == errOversized {
			values[i].fail(r.Err)
		}
	}
	return err
}

// applyToStored is apply for a migration, with the configured key. Vault refuses a whole request for one
// value that is too large, so such a request is halved until that value fails alone.
func (v *Vault) applyToStored(ctx context.Context, op Operation, items []Item) ([]Result, error) {
	results, err := v.apply(ctx, op, v.cfg.Key, items)
	if _, oversized := errors.AsType[oversizedError](err); !oversized {
		return results, err
	}
	if len(items) == 1 {
		return []Result{{Err: errOversized}}, nil
	}
	for _, r := range results {
		clear(r.Data)
	}

	half := len(items) / 2
	first, err := v.applyToStored(ctx, op, items[:half])
	if err != nil {
		return first, err
	}
	second, err := v.applyToStored(ctx, op, items[half:])
	return append(first, second...), err
}

// apply returns a result for each item, in order. After a request has failed it sends no other,
// and the error is also that of each item that Vault did not process.
func (v *Vault) apply(ctx context.Context, op Operation, key string, items []Item) (results []Result, outage error) {
	results = make([]Result, len(items))
	for _, indexes := range split(items) {
		batch := make([]Item, len(indexes))
		for i, index := range indexes {
			batch[i] = items[index]
		}
		var replies []vaultResult
		if outage == nil {
			replies, outage = v.applyBatch(ctx, op, key, batch)
		}
		for i, index := range indexes {
			if outage != nil {
				results[index].Err = outage
			} else {
				results[index] = replies[i].result(op)
			}
		}
	}
	return results, outage
}

// split returns the indexes of the items of each request.
func split(items []Item) (batches [][]int) {
	// Vault rejects a batch in which only some items have a context.
	for _, withContext := range []bool{false, true} {
		var batch []int
		size := 0
		for i, it := range items {
			if (len(it.Context) > 0) != withContext {
				continue
			}
			batch = append(batch, i)
			size += len(it.Data) + len(it.Context) + len(it.AAD)
			if len(batch) == vaultItems || size >= batchBytes {
				batches = append(batches, batch)
				batch, size = nil, 0
			}
		}
		if len(batch) > 0 {
			batches = append(batches, batch)
		}
	}
	return batches
}

func (v *Vault) applyBatch(ctx context.Context, op Operation, key string, batch []Item) ([]vaultResult, error) {
	request := batchRequest(op, key, batch)
	response, err := v.sendWithRetries(ctx, request)
	if err == nil {
		err = checkOrder(response.Data.Results, len(batch))
	}
	if err != nil {
		return nil, v.failure(op, request, err)
	}
	return response.Data.Results, nil
}

func (v *Vault) failure(op Operation, r vaultRequest, err error) error {
	doing := map[Operation]string{Encrypt: "encrypting", Decrypt: "decrypting", Rewrap: "rewrapping"}
	return fmt.Errorf("%s at %s: %w", doing[op], v.endpoint(r.path), err)
}

func batchRequest(op Operation, key string, batch []Item) vaultRequest {
	items := make([]vaultItem, len(batch))
	for i, it := range batch {
		items[i] = vaultItem{Context: it.Context, AAD: it.AAD, Reference: strconv.Itoa(i)}
		if op == Encrypt {
			encoded := base64.StdEncoding.EncodeToString(it.Data)
			items[i].Plaintext = &encoded
		} else {
			items[i].Ciphertext = string(it.Data)
		}
		if op != Decrypt {
			items[i].Version = it.Version
		}
	}
	body, _ := json.Marshal(map[string][]vaultItem{"batch_input": items}) // these types always encode
	return vaultRequest{method: http.MethodPost, path: string(op) + "/" + key, body: body}
}

func checkOrder(results []vaultResult, items int) error {
	if len(results) != items {
		return exit.With(exit.Input, fmt.Errorf("invalid response: %d results for %d items", len(results), items))
	}
	for i, r := range results {
		if r.Reference != "" && r.Reference != strconv.Itoa(i) { // older servers return none
			return exit.With(exit.Input, errors.New("invalid response: the results are out of order"))
		}
	}
	return nil
}

func (r vaultResult) result(op Operation) Result {
	noPlaintext := op == Decrypt && r.Plaintext == nil
	if r.Error != "" || noPlaintext { // Vault sends an empty plaintext with each error
		reason := cmp.Or(r.Error, "no plaintext")
		return Result{Err: fmt.Errorf("%w: %.300q; check the key, context and associated data", ErrRejected, reason)}
	}
	if op == Decrypt {
		return Result{Data: r.Plaintext}
	}
	// The application will store this, so it must be a value that an agent passes back to Vault.
	payload, version, ok := transit.ParseVaultCiphertext([]byte(r.Ciphertext))
	if !ok {
		return Result{Err: errors.New("invalid response: the result is not a ciphertext of Vault's; check VAULT_ADDR")}
	}
	return Result{Data: payload, Version: version}
}
