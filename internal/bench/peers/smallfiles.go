//go:build linux

package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/tae/tae/client"
)

// smallFiles compares the settings of file_format on files of 1 KiB and ranges of 4 KiB, with one caller of the SDK.
func (c *comparison) smallFiles(ctx context.Context) error {
	const largeSize = 64 << 20
	nodes, err := c.startCluster(ctx, now)
	if err != nil {
		return err
	}
	defer nodes.Stop()
	out, err := os.Create(c.file("objects"))
	if err != nil {
		return err
	}
	defer out.Close()
	encrypt := func(k *client.Keyset, size int) error {
		return k.EncryptFile(ctx, out, bytes.NewReader(make([]byte, size)), nil)
	}
	object := func(k *client.Keyset, size int) ([]byte, error) {
		_, err := out.Seek(0, io.SeekStart)
		if err = errors.Join(err, out.Truncate(0), encrypt(k, size)); err != nil {
			return nil, err
		}
		return os.ReadFile(out.Name())
	}
	var encrypts, decrypts, ranges [versions]func() error
	for v := range versions {
		cl, err := client.Open(ctx, client.WithConfigFile(nodes.ClientConfig()), client.WithFileFormat(int(v)+1))
		if err != nil {
			return err
		}
		defer cl.Close()
		k := cl.Keyset(keyset)
		large, largeErr := object(k, largeSize)
		small, smallErr := object(k, 1<<10)
		at, err := k.DecryptReaderAt(ctx, bytes.NewReader(large), int64(len(large)), nil)
		if err = errors.Join(largeErr, smallErr, err); err != nil {
			return err
		}
		defer at.Close()
		encrypts[v] = func() error { return encrypt(k, 1<<10) }
		decrypts[v] = func() error {
			r, err := k.DecryptReader(ctx, bytes.NewReader(small), nil)
			if err == nil {
				_, err = io.Copy(io.Discard, r)
			}
			return err
		}
		var off int64
		ranges[v] = func() error {
			off = (off + 3<<20) % largeSize // beyond the chunks that are kept
			_, err := at.ReadAt(make([]byte, 4<<10), off)
			return err
		}
	}
	return errors.Join(c.compareFormats("encrypting 1 KiB", encrypts), c.compareFormats("decrypting 1 KiB", decrypts), c.compareFormats("a range of 4 KiB", ranges))
}

func (c *comparison) compareFormats(name string, call [versions]func() error) error {
	const calls = 500
	for round := range *rounds {
		var micros [versions]float64
		for _, v := range turnOrder(round) {
			begun := time.Now()
			for range calls {
				if err := call[v](); err != nil {
					return err
				}
			}
			micros[v] = float64(time.Since(begun).Microseconds()) / calls
			c.add(now, fmt.Sprintf("format %d, %s, µs", v+1, name), micros[v])
		}
		c.add(now, name+", rate of format 2 ÷ format 1", micros[before]/micros[now])
	}
	return nil
}
