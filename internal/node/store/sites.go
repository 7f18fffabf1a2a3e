package store

import (
	"bytes"
	"encoding/json"

	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/internal/disk"
)

// sitesFile tells a copy of the directory where its original ran, even after its cluster file
// was edited. It is not secret.
const sitesFile = "addresses.json"

// A Site has the addresses of all members at one time, by public key.
type Site map[string][]string

type sites struct {
	Version int    `json:"version"`
	Sites   []Site `json:"sites"`
}

// SiteOf returns the addresses of a cluster file.
func SiteOf(cluster *config.Cluster) Site {
	site := Site{}
	for _, m := range cluster.Members {
		site[m.Key.String()] = m.Addrs
	}
	return site
}

// LoadSites returns the recorded sites, the earliest first. A missing or damaged file has none.
func LoadSites(fsys disk.FS) []Site {
	var s sites
	text, err := fsys.ReadFile(sitesFile)
	if err != nil || json.Unmarshal(text, &s) != nil || s.Version != 1 {
		return nil
	}
	return s.Sites
}

// SaveSites replaces the recorded sites, unless they are the same.
func SaveSites(fsys disk.FS, list ...Site) error {
	text, _ := json.Marshal(sites{1, list}) // strings only
	if old, err := fsys.ReadFile(sitesFile); err == nil && bytes.Equal(old, text) {
		return nil
	}
	return fsys.WriteFileAtomic(sitesFile, text, 0o600)
}
