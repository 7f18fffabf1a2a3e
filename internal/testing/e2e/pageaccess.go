package e2e

import (
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/internal/node/access"
)

// pageClient is a client's entry in a page's change to the access file.
type pageClient struct {
	Keys        []string                       `yaml:"keys"`
	RetiredKeys []config.PublicKey             `yaml:"retired_keys"`
	Rights      map[string]config.PolicyRights `yaml:"rights"`
}

// EditAccess applies a page's change to the version that n1 has, and saves the result as access.yaml
// on every node. Keys replace the client's keys, and "ed25519:..." stands for the one in its descriptor.
// Rights replace the entries that they name, and none replace all.
func (r *PageReader) EditAccess(change string) {
	r.Helper()
	var clients map[string]pageClient
	decoder := yaml.NewDecoder(strings.NewReader(r.Localize("", change)))
	decoder.KnownFields(true)
	OrFatal(r.T, decoder.Decode(&clients))
	state, err := access.Load(filepath.Join(r.Home("n1"), "node"))
	OrFatal(r.T, err)
	file := state.InForce.Parsed
	if file == nil {
		file = &config.Access{Version: 1, Clients: map[string]config.AccessClient{}}
	}
	file.Serial++
	for name, changed := range clients {
		client := file.Clients[name]
		if changed.Keys != nil {
			client.Keys, client.RetiredKeys = r.keysOf(name, changed.Keys), changed.RetiredKeys
		}
		if client.Rights == nil || changed.Rights != nil && len(changed.Rights) == 0 {
			client.Rights = map[string]config.PolicyRights{}
		}
		maps.Copy(client.Rights, changed.Rights)
		file.Clients[name] = client
	}
	text, err := file.Text()
	OrFatal(r.T, err)
	for _, node := range r.Members() {
		r.Save(node, "access.yaml", text)
	}
}

func (r *PageReader) keysOf(client string, texts []string) []config.PublicKey {
	r.Helper()
	keys := make([]config.PublicKey, len(texts))
	if i := slices.Index(texts, "ed25519:..."); i >= 0 {
		texts[i] = regexp.MustCompile(`ed25519:\w+`).FindString(r.Shell("n1", "cat ../*/"+client+".pub"))
	}
	for i, text := range texts {
		OrFatal(r.T, keys[i].UnmarshalText([]byte(text)))
	}
	return keys
}

// Approve is EditAccess, after which n1 and n2 approve the file.
func (r *PageReader) Approve(change string) {
	r.Helper()
	r.EditAccess(change)
	for _, node := range OrdersNodes[:2] {
		r.Shell(node, "tae-node access approve --yes access.yaml --dir node")
	}
}

// AddClient approves a client whose descriptor is on some machine. rights is as in the access file.
func (r *PageReader) AddClient(name, rights string) {
	r.Helper()
	r.Approve(name + ": {keys: ['ed25519:...'], rights: {" + rights + "}}")
}
