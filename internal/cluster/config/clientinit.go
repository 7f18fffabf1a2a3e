package config

import (
	"crypto/ed25519"
	"errors"
	"os"
	"path/filepath"
)

// InitClient generates a client of the cluster and adds it to cluster. It writes client.key,
// cluster.yaml, client.yaml and the descriptor NAME.pub to dir: all of them or none, and
// never over an existing file. settings needs no version or paths.
func InitClient(dir, name string, cluster *Cluster, settings Client) (PublicKey, error) {
	pub, key, err := ed25519.GenerateKey(nil)
	if err != nil {
		return PublicKey{}, err
	}
	defer clear(key)
	settings.Version, settings.Cluster, settings.KeyFile = version, "cluster.yaml", "client.key"
	if err := errors.Join(cluster.AddClient(name, PublicKey(pub)), settings.check("client.yaml")); err != nil {
		return PublicKey{}, err
	}
	descriptor := DescribeClient(cluster, name, PublicKey(pub))
	return descriptor.Key, createAll(dir, []newFile{
		{settings.KeyFile, func(file string) error { return SaveClientKey(file, key) }},
		{settings.Cluster, cluster.Create},
		{"client.yaml", settings.Save},
		{name + ".pub", descriptor.Save},
	})
}

// DescribeClient returns the descriptor of a client of the cluster.
func DescribeClient(cluster *Cluster, name string, key PublicKey) *Descriptor {
	return &Descriptor{Version: version, Cluster: cluster.Name, Client: name, Key: key}
}

type newFile struct {
	name  string
	write func(file string) error
}

func createAll(dir string, files []newFile) error {
	for _, f := range files {
		if _, err := os.Lstat(filepath.Join(dir, f.name)); err == nil {
			return fail(filepath.Join(dir, f.name), "already exists; choose another directory")
		}
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	for i, f := range files {
		if err := f.write(filepath.Join(dir, f.name)); err != nil {
			for _, written := range files[:i] {
				err = errors.Join(err, os.Remove(filepath.Join(dir, written.name)))
			}
			return err
		}
	}
	return nil
}
