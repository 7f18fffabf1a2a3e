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
	"net/url"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/tae/tae/internal/base/retry"
	"github.com/tae/tae/internal/base/textfile"
	"github.com/tae/tae/internal/cli/exit"
	"github.com/tae/tae/internal/secret"
)

const (
	vaultAttempts = 6
	maxResponse   = 2 * (batchBytes + maxLine)
)

// ForwardedHeader marks every request to Vault, so that an agent which receives one does not
// pass it on in a circle.
const ForwardedHeader = "X-Tae-Forwarded"

// ErrRejected is Vault's verdict on one ciphertext, as opposed to a failure of the request.
var ErrRejected = errors.New("rejected by Vault")

// A Vault decrypts with the transit engine of a Vault or OpenBao server. It is safe for
// concurrent use.
type Vault struct {
	cfg       VaultConfig
	http      *http.Client
	url       *url.URL // of decryption, without the key's name
	namespace string
	token     atomic.Pointer[secret.Bytes]
	attempts  int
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

// decrypt gives each value its plaintext or an error, with the configured key.
func (v *Vault) decrypt(ctx context.Context, values []*value) error {
	return v.decryptWith(ctx, v.cfg.Key, values)
}

func (v *Vault) decryptWith(ctx context.Context, key string, values []*value) error {
	endpoint := *v.url
	endpoint.Path += key
	// Vault rejects a batch in which only some items have a context.
	byContext := map[bool][]*value{}
	for _, x := range values {
		has := len(x.Context) > 0
		byContext[has] = append(byContext[has], x)
	}
	for _, batch := range byContext {
		if err := v.decryptBatch(ctx, endpoint.String(), batch); err != nil {
			return fmt.Errorf("decrypting at %s: %w", &endpoint, err)
		}
	}
	return nil
}

func (v *Vault) decryptBatch(ctx context.Context, endpoint string, batch []*value) error {
	items := make([]vaultItem, len(batch))
	for i, x := range batch {
		items[i] = vaultItem{string(x.old), x.Context, x.AAD, strconv.Itoa(i)}
	}
	body, err := json.Marshal(map[string][]vaultItem{"batch_input": items})
	if err != nil {
		return err
	}
	response, err := v.postWithRetries(ctx, endpoint, body)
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
			batch[i].fail(fmt.Errorf("%w: %.300q; check the key, context and associated data", ErrRejected, cmp.Or(r.Error, "no plaintext")))
		default:
			batch[i].plaintext = secret.New(r.Plaintext)
		}
	}
	return nil
}

func (v *Vault) postWithRetries(ctx context.Context, endpoint string, body []byte) (response *vaultResponse, err error) {
	var transient bool
	policy := retry.Policy{Initial: v.backoff, Max: time.Minute, Attempts: v.attempts}
	err = policy.Do(ctx, func(error) bool { return transient }, func() (err error) {
		token := v.token.Load()
		if response, transient, err = v.post(ctx, endpoint, token, body); exit.Code(err) != exit.Denied {
			return err
		}
		// Whoever replaces the token's file, such as Vault Agent, need not send a signal.
		next, readErr := v.cfg.token()
		if readErr != nil {
			return fmt.Errorf("%w; %v", err, readErr)
		}
		if !next.Equal(*token) {
			v.token.Store(&next)
			response, transient, err = v.post(ctx, endpoint, &next, body)
		}
		return err
	})
	return response, err
}

func (v *Vault) post(ctx context.Context, endpoint string, token *secret.Bytes, body []byte) (response *vaultResponse, transient bool, err error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, endpoint, bytes.NewReader(body))
	if err != nil {
		return nil, false, err
	}
	req.Header = http.Header{"X-Vault-Token": {string(token.Expose())}, "X-Vault-Request": {"true"}, ForwardedHeader: {"true"},
		"Content-Type": {"application/json"}}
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
