package config

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/tae/tae/internal/base/atomicfile"
)

// A Descriptor is the public identity of a node or client, which its owner gives to the
// operators. Exactly one of Node and Client is set.
type Descriptor struct {
	Version int       `yaml:"version"`
	Cluster string    `yaml:"cluster"`
	Node    string    `yaml:"node,omitempty"`
	Client  string    `yaml:"client,omitempty"`
	Key     PublicKey `yaml:"key"`
	Addrs   []string  `yaml:"addrs,flow,omitempty"`

	file string
}

// CheckName checks the name of a cluster, node, client or keyset.
func CheckName(name string) error {
	if !namePattern().MatchString(name) {
		return errors.New(nameRule)
	}
	return nil
}

// KeyOrDescriptor parses a public key, or reads it from the descriptor file of that name.
func KeyOrDescriptor(text string) (key PublicKey, err error) {
	if strings.HasPrefix(text, keyPrefix) {
		err = key.UnmarshalText([]byte(text))
		return key, err
	}
	d, err := loadDescriptor(text)
	if err != nil {
		return key, err
	}
	return d.Key, nil
}

func loadDescriptor(file string) (*Descriptor, error) {
	d := &Descriptor{file: file}
	if err := load(file, d); err != nil {
		return nil, fmt.Errorf("%w (expected a descriptor, the .pub file that `init` writes)", err)
	}
	d.Addrs = Multiaddrs(d.Addrs)
	switch {
	case (d.Node == "") == (d.Client == ""):
		return nil, fail(file, "a descriptor has exactly one of node and client")
	case CheckName(d.Cluster) != nil:
		return nil, fail(file, "cluster: %s", nameRule)
	case CheckName(d.Node+d.Client) != nil:
		return nil, fail(file, "node or client: %s", nameRule)
	case d.Key == PublicKey{}:
		return nil, fail(file, "key: missing; ask its owner for the complete file")
	case d.Node != "" && (len(d.Addrs) == 0 || len(d.Addrs) > maxAddrs):
		return nil, fail(file, "addrs: a node has 1 to %d addresses", maxAddrs)
	case d.Client != "" && len(d.Addrs) > 0:
		return nil, fail(file, "addrs: a client has no addresses")
	}
	return d, checkVersion(file, d.Version)
}

// Save writes the descriptor. It replaces no file but a descriptor of the same key.
func (d *Descriptor) Save(file string) error {
	old, err := loadDescriptor(file)
	if err == nil && old.Key == d.Key {
		return save(file, descriptorComment, d, atomicfile.Options{Perm: 0o644})
	}
	return create(file, descriptorComment, d, atomicfile.Options{Perm: 0o644})
}

// Print writes the content of a descriptor file to w.
func (d *Descriptor) Print(w io.Writer) error {
	text, err := yaml.Marshal(d)
	if err == nil {
		_, err = w.Write(append([]byte("# "+descriptorComment+"\n"), text...))
	}
	return err
}

const descriptorComment = "Public. Verify the key with its owner before you use this file."

// create writes a public file that must not exist yet.
func create[T Descriptor | Cluster](file, comment string, v *T, opts atomicfile.Options) error {
	text, err := yaml.Marshal(v)
	if err != nil {
		return err
	}
	opts.Exclusive = true
	err = atomicfile.WriteBytes(file, append([]byte("# "+comment+"\n"), text...), opts)
	if errors.Is(err, fs.ErrExist) {
		return fail(file, "exists and is not replaced; remove it if nothing needs it")
	}
	return err
}

// Create is Save for a file that must not exist yet.
func (c *Cluster) Create(file string) error {
	return create(file, "Public, and identical on every node and client of the cluster.", c, atomicfile.Options{Perm: 0o644, InheritOwner: true})
}

// BuildCluster returns the cluster of the nodes that the files describe. It orders them by
// name, so that every operator gets the same result.
func BuildCluster(files []string, checkAddrs func([]string) error) (*Cluster, error) {
	var nodes []*Descriptor
	for _, file := range files {
		d, err := loadDescriptor(file)
		if err == nil {
			err = d.checkBeside(nodes)
		}
		if err != nil {
			return nil, err
		}
		if err := checkAddrs(d.Addrs); err != nil {
			return nil, fail(file, "addrs: %v", err)
		}
		nodes = append(nodes, d)
	}
	slices.SortFunc(nodes, func(a, b *Descriptor) int { return cmp.Compare(a.Node, b.Node) })
	c := &Cluster{Version: version}
	for i, d := range nodes {
		c.Name = d.Cluster
		c.Members = append(c.Members, Member{Index: i + 1, Name: d.Node, Key: d.Key, Addrs: d.Addrs})
	}
	return c, c.check("descriptors")
}

func (d *Descriptor) checkBeside(nodes []*Descriptor) error {
	if d.Node == "" {
		return fail(d.file, "describes client %s, where a node's descriptor is expected", d.Client)
	}
	for _, other := range nodes {
		switch {
		case d.Cluster != other.Cluster:
			return fail(d.file, "cluster: is %s, but %s belongs to cluster %s", d.Cluster, other.file, other.Cluster)
		case d.Node == other.Node:
			return fail(d.file, "node: %s is also the name in %s; give one descriptor for each node", d.Node, other.file)
		case d.Key == other.Key:
			return fail(d.file, "key: is also the key in %s; each node needs its own `tae-node init`", other.file)
		case slices.Equal(d.Addrs, other.Addrs):
			return fail(d.file, "addrs: are also those in %s; `tae-node descriptor` writes a corrected file", other.file)
		}
	}
	return nil
}

// AddDescribedClient adds the client of a descriptor and returns its name.
func (c *Cluster) AddDescribedClient(file string) (name string, err error) {
	d, err := c.loadClientDescriptor(file)
	if err != nil {
		return "", err
	}
	return d.Client, c.AddClient(d.Client, d.Key)
}

func (c *Cluster) loadClientDescriptor(file string) (*Descriptor, error) {
	d, err := loadDescriptor(file)
	switch {
	case err != nil:
		return nil, err
	case d.Client == "":
		return nil, fail(file, "describes node %s, where a client's descriptor is expected", d.Node)
	case d.Cluster != c.Name:
		return nil, fail(file, "cluster: is %s, but this is cluster %s", d.Cluster, c.Name)
	}
	return d, nil
}

// AddClient adds a client. Adding it again with the same key changes nothing.
func (c *Cluster) AddClient(name string, key PublicKey) error {
	if err := CheckName(name); err != nil {
		return fail("client", "%v", err)
	}
	for _, m := range c.Members {
		if m.Key == key {
			return fail("client "+name, "its key is also the key of node %s; each client needs its own", m.Name)
		}
	}
	switch owner, active := c.ActiveClient(key); {
	case owner == name && active:
		return nil
	case c.ActiveKeys(name) != nil:
		return fail("client "+name, "exists with another key; choose another name, or give it a second key with `tae-node client add-key`")
	case owner != "":
		return fail("client "+name, "its key is also the key of client %s; each client needs its own", owner)
	}
	if c.Clients == nil {
		c.Clients = map[string]PublicKey{}
	}
	c.Clients[name] = key
	return nil
}
