package client_test

import (
	"bytes"
	"crypto/ed25519"
	"encoding/base64"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/tae/tae/client"
	"github.com/tae/tae/client/rotate"
	"github.com/tae/tae/client/s3store"
	"github.com/tae/tae/internal/testing/must"
	"github.com/tae/tae/protocol"
)

// logged returns all that careless logging makes of a value: directly, and in an unexported field.
func logged(value any) string {
	var log strings.Builder
	for _, v := range []any{value, struct{ field any }{value}} {
		for _, verb := range []string{"%v", "%+v", "%#v", "%s", "%q", "%x", "%d"} {
			fmt.Fprintf(&log, verb, v)
		}
		slog.New(slog.NewTextHandler(&log, nil)).Info("", "value", v)
		slog.New(slog.NewJSONHandler(&log, nil)).Info("", "value", v)
	}
	return log.String()
}

func showsSecret(log string, secret []byte) bool {
	forms := []string{string(secret), strings.Trim(fmt.Sprint(secret), "[]"), fmt.Sprintf("%x", secret), base64.StdEncoding.EncodeToString(secret[:15])}
	return slices.ContainsFunc(forms, func(form string) bool { return strings.Contains(log, form) })
}

// redactedByMethod is the control: it has a Format method, but does not hide its key.
type redactedByMethod struct{ key []byte }

func (redactedByMethod) Format(f fmt.State, _ rune) { fmt.Fprint(f, "[redacted]") }

// The adversary reads an application's log, and wins if it finds a key or a password there. The walk
// in repotest covers all types, but cannot see into interfaces or tell which bytes are secret.
func TestGameLogReader(t *testing.T) {
	const password = "example-password"
	ctx := t.Context()
	t.Setenv("OTHER_SERVICE", password)

	seed := plaintextOf(ed25519.SeedSize)
	keyHash := protocol.HashPrivateKey(ed25519.NewKeyFromSeed(seed))
	c := closedClient(t, ed25519.NewKeyFromSeed(seed))

	k := newDirect(t, protocol.SuiteTAE1, 3, 2).client()
	dataKey, err := k.DataKey(ctx, 32, nil)
	must.Succeed(t, err)
	object := sealed(t, k, "file", plaintextOf(3*protocol.ChunkSize), nil)
	_, objectSecret := k.SecretOf(t, object)
	reader, err := k.DecryptReader(ctx, bytes.NewReader(object), nil)
	must.Succeed(t, err)
	defer reader.Close()
	readerAt, err := k.DecryptReaderAt(ctx, bytes.NewReader(object), int64(len(object)), nil)
	must.Succeed(t, err)
	defer readerAt.Close()

	server := httptest.NewServer(http.NotFoundHandler())
	defer server.Close()
	store, err := s3store.New(ctx, s3store.Config{Endpoint: server.URL, Region: "test", Bucket: "backups",
		Credentials: credentials.NewStaticV4("id", password, "")})
	must.Succeed(t, err)

	secrets := map[string][]byte{"the client's key": seed, "the hash of that key": keyHash[:], "a password": []byte(password),
		"a data key": dataKey.ExposeKey(), "an object's secret": objectSecret}
	for _, value := range []any{c, c.Keyset("default"), dataKey, *dataKey, reader, readerAt, store, rotate.Store(store),
		rotate.Database("postgres://app:" + password + "@127.0.0.1/app")} {
		log := logged(value)
		for name, secret := range secrets {
			if showsSecret(log, secret) {
				t.Errorf("%T shows %s", value, name)
			}
		}
	}
	if !showsSecret(logged(&redactedByMethod{seed}), seed) {
		t.Error("control: the adversary finds no key behind a Format method")
	}
}

// closedClient returns a client that had the built-in transport. It keeps its key, and nothing changes it any more.
func closedClient(t *testing.T, key ed25519.PrivateKey) *client.Client {
	var members []client.Member
	for i := range 2 {
		listener, err := net.Listen("tcp", "127.0.0.1:0")
		must.Succeed(t, err)
		defer listener.Close()
		public := ed25519.NewKeyFromSeed(fmt.Appendf(nil, "%032d", i)).Public().(ed25519.PublicKey)
		members = append(members, client.Member{Name: fmt.Sprint("n", i+1), Key: [32]byte(public), Addrs: []string{listener.Addr().String()}})
	}
	c, err := client.Open(t.Context(), client.WithMembers(members...), client.WithIdentity(key), client.WithEnvironment())
	must.Succeed(t, err)
	must.Succeed(t, c.Close())
	return c
}

func TestHidingKeepsComparisons(t *testing.T) {
	at, same, other := rotate.Path("a/b"), rotate.Path(strings.Clone("a/b")), rotate.Path("a/c")
	if at != same || at == other || !reflect.DeepEqual(at, same) || reflect.DeepEqual(at, other) {
		t.Error("locations are not compared by their addresses")
	}

	k := newDirect(t, protocol.SuiteTAE1, 3, 2).client()
	made, err := k.DataKey(t.Context(), 32, nil)
	must.Succeed(t, err)
	unwrapped, err := k.UnwrapDataKey(t.Context(), made.Wrapped, nil)
	must.Succeed(t, err)
	if !reflect.DeepEqual(made, unwrapped) {
		t.Error("a data key differs from itself after unwrapping")
	}
	unwrapped.ExposeKey()[0]++
	if reflect.DeepEqual(made, unwrapped) {
		t.Error("different data keys are deeply equal")
	}
}
