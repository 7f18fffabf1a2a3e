package config

import (
	"crypto/ed25519"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func fileWith(t *testing.T, text string) string {
	file := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return file
}

func TestDescriptors(t *testing.T) {
	const n1, app = "testdata/descriptors/n1.pub", "testdata/descriptors/app.pub" // frozen at version 1
	build := func(files ...string) (*Cluster, error) {
		return BuildCluster(files, func([]string) error { return nil })
	}
	key := PublicKey(ed25519.NewKeyFromSeed(make([]byte, 32)).Public().(ed25519.PublicKey)).String()
	n2 := "version: 1\ncluster: prod\nnode: n2\nkey: " + key + "\naddrs: [127.0.0.1:7702]\n"
	cluster, err := build(fileWith(t, n2), n1)
	if err != nil || cluster.Members[0].Name != "n1" || cluster.Members[1].Addrs[0] != "/ip4/127.0.0.1/tcp/7702" {
		t.Fatalf("%+v, %v", cluster, err)
	}
	for want, change := range map[string][2]string{
		"belongs to cluster prod": {"prod", "staging"},
		"also the name":           {"n2", "n1"},
		"also the key":            {key, cluster.Members[0].Key.String()},
		"also those":              {"7702", "7701"},
		"64 hexadecimal digits":   {key, key[:60]},
		"key: missing":            {key, ""},
		"1 to 64 addresses":       {"127.0.0.1:7702", ""},
		"2 is not supported":      {"version: 1", "version: 2"},
		"exactly one":             {"n2", "n2\nclient: app"},
		"describes client":        {n2, "{version: 1, cluster: prod, client: app, key: '" + key + "'}"},
	} {
		file := fileWith(t, strings.Replace(n2, change[0], change[1], 1))
		if _, err := build(n1, file); err == nil || !strings.Contains(err.Error(), want) || !strings.Contains(err.Error(), file) {
			t.Errorf("want %q: %v", want, err)
		}
	}
	for range 2 {
		if name, err := cluster.AddDescribedClient(app); name != "app" || err != nil {
			t.Fatal(name, err)
		}
	}
	_, asClient := cluster.AddDescribedClient(n1)
	_, foreign := (&Cluster{Name: "staging"}).AddDescribedClient(app)
	for want, err := range map[string]error{
		"describes node n1":       asClient,
		"this is cluster staging": foreign,
		"exists with another key": cluster.AddClient("app", PublicKey{1}),
		"key of client app":       cluster.AddClient("other", cluster.Clients["app"]),
		"key of node n1":          cluster.AddClient("other", cluster.Members[0].Key),
	} {
		if err == nil || !strings.Contains(err.Error(), want) || len(cluster.Clients) != 1 {
			t.Errorf("want %q: %v", want, err)
		}
	}
}
