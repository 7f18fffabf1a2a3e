package migrate

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/tae/tae/internal/exit"
	"github.com/tae/tae/internal/retry"
	"github.com/tae/tae/internal/secret"
	"github.com/tae/tae/internal/textfile"
)

const (
	vaultAttempts = 6
	maxResponse   = 2 * (batchBytes + maxLine)
)

// A Vault decrypts with one transit key of a Vault or OpenBao server.
type Vault struct {
	http      *http.Client
	url       string
	namespace string
	token     secret.Bytes
	backoff   time.Duration // before the second attempt; it doubles
}

type vaultItem struct {
	Ciphertext string `json:"ciphertext"`
	Context    []byte `json:"context,omitempty"`
	AAD        []byte `json:"associated_data,omitempty"`
	Reference  string `json:"reference"`
}

type vaultResponse struct {
	Errors []string `json:"errors"`
	Data   struct {
		Results []struct {
			Plaintext []byte `json:"plaintext"`
			Error     string `json:"error"`
			Reference string `json:"reference"`
		} `json:"batch_results"`
	} `json:"data"`
}

// decrypt gives each value its plaintext or an error.
func (v *Vault) decrypt(ctx context.Context, values []*value) error {
	// Vault rejects a batch in which only some items have a context.
	byContext := map[bool][]*value{}
	for _, x := range values {
		has := len(x.Context) > 0
		byContext[has] = append(byContext[has], x)
	}
	for _, batch := range byContext {
		if err := v.decryptBatch(ctx, batch); err != nil {
			return fmt.Errorf("decrypting at %s: %w", v.url, err)
		}
	}
	return nil
}

func (v *Vault) decryptBatch(ctx context.Context, batch []*value) error {
	items := make([]vaultItem, len(batch))
	for i, x := range batch {
		items[i] = vaultItem{string(x.old), x.Context, x.AAD, strconv.Itoa(i)}
	}
	body, err := json.Marshal(map[string][]vaultItem{"batch_input": items})
	if err != nil {
		return err
	}
	response, err := v.postWithRetries(ctx, body)
	if err != nil {
		return err
	}
	if n := len(response.Data.Results); n != len(batch) {
		return exit.With(exit.Input, fmt.Errorf("invalid response: %d results for %d items", n, len(batch)))
	}
	for i, r := range response.Data.Results {
		switch {
		case r.Reference != "" && r.Reference != items[i].Reference: // older servers return none
			return exit.With(exit.Input, errors.New("invalid response: the results are out of order"))
		case r.Error != "" || r.Plaintext == nil: // Vault sends an empty plaintext with each error
			batch[i].fail(fmt.Errorf("rejected by Vault: %.300q; check the key, context and associated data", cmp.Or(r.Error, "no plaintext")))
		default:
			batch[i].plaintext = secret.New(r.Plaintext)
		}
	}
	return nil
}

func (v *Vault) postWithRetries(ctx context.Context, body []byte) (response *vaultResponse, err error) {
	var transient bool
	policy := retry.Policy{Initial: v.backoff, Max: time.Minute, Attempts: vaultAttempts}
	err = policy.Do(ctx, func(error) bool { return transient }, func() (err error) {
		response, transient, err = v.post(ctx, body)
		return err
	})
	return response, err
}

func (v *Vault) post(ctx context.Context, body []byte) (response *vaultResponse, transient bool, err error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, v.url, bytes.NewReader(body))
	if err != nil {
		return nil, false, err
	}
	req.Header = http.Header{"X-Vault-Token": {string(v.token.Expose())}, "X-Vault-Request": {"true"}, "Content-Type": {"application/json"}}
	if v.namespace != "" {
		req.Header.Set("X-Vault-Namespace", v.namespace)
	}
	resp, err := v.http.Do(req)
	if untrusted, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		return nil, false, exit.With(exit.Config, fmt.Errorf("%w; check VAULT_CACERT", untrusted))
	}
	if err != nil {
		return nil, true, exit.With(exit.Input, errors.Unwrap(err)) // without repeating the URL
	}
	defer resp.Body.Close()
	raw, err := textfile.ReadExact(resp.Body, maxResponse)
	defer clear(raw)
	if err != nil {
		return nil, true, exit.With(exit.Input, err)
	}
	response = new(vaultResponse)
	if json.Unmarshal(raw, response) != nil { // its error could quote plaintext
		response = &vaultResponse{Errors: []string{"not a transit response"}}
	}
	if len(response.Data.Results) > 0 { // the status is 400 or 500 if any item failed
		return response, false, nil
	}
	return nil, resp.StatusCode == http.StatusTooManyRequests || resp.StatusCode >= 500, rejection(resp, response.Errors)
}

func rejection(resp *http.Response, reasons []string) error {
	err := fmt.Errorf("status %d: %.500q", resp.StatusCode, strings.Join(strings.Fields(strings.Join(reasons, "; ")), " "))
	switch code := resp.StatusCode; {
	case code == http.StatusForbidden:
		return exit.With(exit.Denied, fmt.Errorf("%w; the token must be valid and have the update capability on this path", err))
	case code == http.StatusBadRequest || code == http.StatusNotFound:
		return exit.With(exit.Config, fmt.Errorf("%w; check --vault-key-name, --vault-mount and VAULT_NAMESPACE", err))
	case code/100 == 3:
		return exit.With(exit.Config, fmt.Errorf("redirected to %.200q; set VAULT_ADDR to the active server", resp.Header.Get("Location")))
	}
	return exit.With(exit.Input, err)
}
