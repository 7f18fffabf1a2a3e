package client_test

import (
	"fmt"
	"path/filepath"
	"testing"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/testing/storetest"
)

func TestMemoryStoreContract(t *testing.T) {
	storetest.Run(t, func(_ *testing.T, items [][]byte) client.Store {
		s := new(client.MemoryStore)
		for i, item := range items {
			s.Put(fmt.Sprintf("%02d", i), item)
		}
		return s
	})
}

func TestFileStoreContract(t *testing.T) {
	files := func(t *testing.T, items [][]byte) (paths []string) {
		dir := t.TempDir()
		for i, item := range items {
			paths = append(paths, filepath.Join(dir, fmt.Sprintf("%02d", i)))
			write(t, item, paths[i])
		}
		return paths
	}
	t.Run("list", func(t *testing.T) {
		storetest.Run(t, func(t *testing.T, items [][]byte) client.Store { return client.NewFiles(files(t, items)...) })
	})
	t.Run("directory", func(t *testing.T) {
		storetest.Run(t, func(t *testing.T, items [][]byte) client.Store {
			return client.NewDirectory(filepath.Dir(files(t, items)[0]))
		})
	})
}
