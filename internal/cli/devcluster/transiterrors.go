package devcluster

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"

	"github.com/tae/tae/internal/base/vaultapi"
)

// What a test can do in place of a request that Vault's development server would serve.
const (
	remedyToken   = "there are no logins, so use token authentication with the value of " + TokenVariable
	remedyNewName = "give each test a key with a new name"
	remedyMount   = "this server has one engine, transit, at the path that `tae-node dev --mount` sets; use Vault beside it for other engines"
	remedyDisable = "the engine cannot be disabled or emptied; leave it enabled, and " + remedyNewName
	remedyTrim    = "versions cannot be trimmed; set min_decryption_version to make the earlier ones unusable"
)

// A refusal is an error that the caller can correct. Nothing has been changed.
type refusal string

func (r refusal) Error() string { return string(r) }

func responseTo(err error) response {
	if _, ok := errors.AsType[refusal](err); ok {
		return failure(http.StatusBadRequest, err.Error())
	}
	if _, ok := errors.AsType[*http.MaxBytesError](err); ok {
		return failure(http.StatusRequestEntityTooLarge, fmt.Sprintf("request too large: it has more than %d MiB; split the batch, or use a data key", maxRequest>>20))
	}
	return failure(http.StatusServiceUnavailable, err.Error())
}

// errorBody is Vault's form of an error.
type errorBody struct {
	Errors []string `json:"errors"`
}

func failure(status int, text string) response {
	return encoded(status, errorBody{[]string{text}})
}

// noteMissingKey logs a remedy for tests that count on Vault to create a key with its first encryption.
// The response stays the agent's, so that no test comes to depend on words that production lacks.
func (n *notes) noteMissingKey(r *http.Response) error {
	if r.StatusCode != http.StatusBadRequest {
		return nil
	}
	body, err := io.ReadAll(r.Body)
	if err := errors.Join(err, r.Body.Close()); err != nil {
		return err
	}
	r.Body = io.NopCloser(bytes.NewReader(body))

	var decoded errorBody
	if json.Unmarshal(body, &decoded) == nil && len(decoded.Errors) == 1 && strings.HasPrefix(decoded.Errors[0], vaultapi.KeyNotFound) {
		n.add(fmt.Sprintf("%.200s", r.Request.URL.EscapedPath()), noteMissing)
	}
	return nil
}
