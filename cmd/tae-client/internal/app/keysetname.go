package app

import (
	"bytes"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/cli/exit"
	"github.com/tae/tae/internal/sdk/inner"
	"github.com/tae/tae/protocol"
)

// KeysetName asks the nodes for the name of the keyset with a hexadecimal ID. The name is
// not authenticated, but a wrong one decrypts nothing: the client compares an object's ID
// with the certificate of that name.
func KeysetName(ctx context.Context, cl *client.Client, id string) (string, error) {
	nodes, err := cl.Status(ctx)
	if err != nil {
		return "", err
	}
	if name := MostReportedName(nodes, id); name != "" {
		return name, nil
	}
	var raw protocol.KeysetID
	if _, err := hex.Decode(raw[:], []byte(id)); err == nil && inner.Of(cl).Denied(ctx, raw) {
		return "", fmt.Errorf("%w: this client has no right on keyset ID %s", client.ErrDenied, id)
	}
	failure := &client.QuorumError{Kind: client.ErrQuorum}
	for _, n := range nodes {
		if n.Err == nil {
			return "", exit.With(exit.Epoch, fmt.Errorf("no reachable node lists keyset ID %s: the object comes from another cluster, or its keyset was deleted", id))
		}
		failure.Nodes = append(failure.Nodes, n.NodeResult)
	}
	return "", exit.With(exit.Quorum, fmt.Errorf("cannot look up the object's keyset: %v", failure))
}

// MostReportedName gives each node one vote, so t honest nodes outvote t-1 faulty ones.
func MostReportedName(nodes []client.NodeStatus, id string) (name string) {
	votes := map[string]int{}
	for _, n := range nodes {
		for _, k := range n.Keysets {
			if k.ID != id || protocol.CheckName(k.Name) != nil {
				continue
			}
			if votes[k.Name]++; votes[k.Name] > votes[name] {
				name = k.Name
			}
			break
		}
	}
	return name
}

// ExplainKeyset names the keyset with this ID if err came of trying another, which may
// also be missing or forbidden. The exit code stays that of err. also has the keysets of
// --also-decrypt, whose own errors need no explanation.
func ExplainKeyset(ctx context.Context, cl *client.Client, err error, tried, id string, also ...string) error {
	return ExplainKeysetBy(err, tried, func() (string, error) { return KeysetName(ctx, cl, id) }, also...)
}

func ExplainKeysetBy(err error, tried string, lookUp func() (string, error), also ...string) error {
	if !errors.Is(err, client.ErrUnknownKeyset) && !errors.Is(err, client.ErrDenied) {
		return err
	}
	name, lookupErr := lookUp()
	switch {
	case lookupErr == nil && name != tried && !slices.Contains(also, name):
		return exit.With(exit.Code(err), fmt.Errorf("%w: %q, not %q; pass --keyset %[2]s or --any-keyset", protocol.ErrOtherKeyset, name, tried))
	case lookupErr != nil && errors.Is(err, protocol.ErrOtherKeyset):
		return exit.With(exit.Code(err), fmt.Errorf("%w, not %q; %w", protocol.ErrOtherKeyset, tried, lookupErr))
	}
	return err
}

// KeysetNames is KeysetName that asks once for each ID. It is safe for concurrent use.
type KeysetNames struct {
	mu   sync.Mutex
	byID map[string]func() (string, error)
}

// Of returns the function that looks up id.
func (n *KeysetNames) Of(ctx context.Context, cl *client.Client, id string) func() (string, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.byID == nil {
		n.byID = map[string]func() (string, error){}
	}
	if n.byID[id] == nil {
		n.byID[id] = sync.OnceValues(func() (string, error) { return KeysetName(ctx, cl, id) })
	}
	return n.byID[id]
}

// A KeysetNamer names the keysets of foreign objects in a batch. It asks the nodes once,
// however many items need a name.
type KeysetNamer struct {
	nodes []client.NodeStatus
	asked bool
}

// Explain is ExplainKeyset for one item, whose binary form is object.
func (n *KeysetNamer) Explain(ctx context.Context, cl *client.Client, err error, tried string, object []byte) error {
	if !errors.Is(err, client.ErrUnknownKeyset) {
		return err
	}
	info, inspectErr := client.Inspect(bytes.NewReader(object))
	if inspectErr != nil {
		return err
	}
	if !n.asked {
		n.nodes, _ = cl.Status(ctx) // without it, err shows the ID
		n.asked = true
	}
	name := MostReportedName(n.nodes, info.Keyset)
	if name == "" || name == tried {
		return err
	}
	return otherKeysetError{err, name, tried}
}

// An otherKeysetError changes the text of an error, but not its exit code or whether it
// is retryable.
type otherKeysetError struct {
	cause       error
	name, tried string
}

func (e otherKeysetError) Error() string {
	return fmt.Sprintf("%v: %q, not %q; pass --keyset %[2]s", protocol.ErrOtherKeyset, e.name, e.tried)
}

func (e otherKeysetError) Unwrap() error { return e.cause }
