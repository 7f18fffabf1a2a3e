package bench

import (
	"bytes"
	"cmp"
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/bench/stats"
)

const (
	wanEpochs  = 60
	wanCallers = 32
	wanFiles   = 1000
	wanLines   = 50000
	wanKeys    = 100
	wanOutage  = 3 * time.Second
	// wanPatience is how long a client may take to return to the nearest nodes.
	wanPatience = 45 * time.Second

	oldKeyset = "old"
)

type wanPath struct {
	name    string
	measure func(*wan, context.Context) (WANRow, error)
}

func wanPaths() []wanPath {
	return []wanPath{
		{"warm request", (*wan).warmRequest},
		{"cold decrypt command", (*wan).coldDecrypt},
		{"decrypt a batch from 60 epochs", (*wan).decryptEpochs},
		{"rewrap a batch from 60 epochs", (*wan).rewrapEpochs},
		{"agent: decrypt for 60 callers from 60 epochs", (*wan).agentEpochs},
		{"agent: median of 32 callers", (*wan).agentMedian},
		{"batch encrypt, 50,000 lines", (*wan).batchLines},
		{"encrypt --output-dir, 1,000 files", (*wan).encryptFiles},
		{"decrypt --output-dir, 1,000 files", (*wan).decryptFiles},
		{"rotate --reencrypt, 1,000 files", (*wan).reencryptFiles},
		{"stall after a NAT forgets all connections", (*wan).forgottenConnections},
		{"back at the nearest nodes after a 3 s outage", (*wan).outage},
		{"agent: list 100 keys", (*wan).agentList}, // last, so that its keysets burden no other path
	}
}

// numbered returns the plaintext of item i.
func numbered(i int) []byte { return fmt.Appendf(nil, "%032d", i) }

func isNumbered(i int, plaintext []byte) error {
	if !bytes.Equal(plaintext, numbered(i)) {
		return fmt.Errorf("item %d has the wrong plaintext", i)
	}
	return nil
}

// opens checks that there are count objects, and that each decrypts to its number.
func opens(ctx context.Context, k *client.Keyset, objects [][]byte, count int) error {
	if len(objects) != count {
		return fmt.Errorf("%d results for %d items", len(objects), count)
	}
	items := make([]client.Item, count)
	for i := range items {
		items[i].Data = objects[i]
	}
	plaintexts, err := dataOf(k.DecryptBatch(ctx, items))
	for i := 0; err == nil && i < count; i++ {
		err = isNumbered(i, plaintexts[i])
	}
	return err
}

func dataOf(results []client.Result, err error) (data [][]byte, _ error) {
	for _, r := range results {
		data = append(data, r.Data)
	}
	return data, check(results, err)
}

func inEpoch(epoch int, objects ...[]byte) error {
	for _, object := range objects {
		info, err := client.Inspect(bytes.NewReader(object))
		if err != nil {
			return err
		}
		if info.Epoch != epoch {
			return fmt.Errorf("an object is in epoch %d, not %d", info.Epoch, epoch)
		}
	}
	return nil
}

// together runs f for count callers at once, and returns the error of each.
func together(count int, f func(i int) error) []error {
	errs := make([]error, count)
	var group sync.WaitGroup
	for i := range count {
		group.Go(func() { errs[i] = f(i) })
	}
	group.Wait()
	return errs
}

// request returns a function that makes one checked request with k.
func (w *wan) request(ctx context.Context, k *client.Keyset) func() error {
	object, err := w.client.Keyset(w.keyset).Encrypt(ctx, numbered(0), nil)
	return func() error {
		if err != nil {
			return err
		}
		return opens(ctx, k, [][]byte{object}, 1)
	}
}

func (w *wan) warmRequest(ctx context.Context) (WANRow, error) {
	return w.withClient(ctx, w.keyset, func(k *client.Keyset) (WANRow, error) { return w.best(w.request(ctx, k)) })
}

func (w *wan) coldDecrypt(ctx context.Context) (WANRow, error) {
	if err := w.writeFiles(ctx, "cold", 1, w.keyset); err != nil {
		return WANRow{}, err
	}
	return w.best(func() error {
		plaintext, err := w.run(ctx, "decrypt", filepath.Join("cold", "0000.tae"))
		return cmp.Or(err, isNumbered(0, plaintext))
	})
}

// oldObjects makes w.old: one object in each epoch of oldKeyset before the active one.
func (w *wan) oldObjects(ctx context.Context) error {
	if w.old != nil {
		return nil
	}
	if err := w.addKeyset(ctx, oldKeyset); err != nil {
		return err
	}
	for i := range wanEpochs {
		object, err := w.client.Keyset(oldKeyset).Encrypt(ctx, numbered(i), nil)
		if err == nil {
			err = inEpoch(i+1, object)
		}
		if err == nil {
			err = w.newEpoch(ctx, oldKeyset)
		}
		if err != nil {
			return err
		}
		w.old = append(w.old, object)
	}
	return nil
}

func (w *wan) decryptEpochs(ctx context.Context) (WANRow, error) {
	if err := w.oldObjects(ctx); err != nil {
		return WANRow{}, err
	}
	return w.withClient(ctx, oldKeyset, func(k *client.Keyset) (WANRow, error) {
		return w.best(func() error { return opens(ctx, k, w.old, wanEpochs) })
	})
}

func (w *wan) rewrapEpochs(ctx context.Context) (WANRow, error) {
	if err := w.oldObjects(ctx); err != nil {
		return WANRow{}, err
	}
	var moved [][]byte
	row, err := w.withClient(ctx, oldKeyset, func(k *client.Keyset) (WANRow, error) {
		return w.best(func() (err error) {
			moved, err = dataOf(k.Rewrap(ctx, w.old))
			return err
		})
	})
	if err != nil {
		return row, err
	}
	if err := inEpoch(wanEpochs+1, moved...); err != nil {
		return row, err
	}
	return row, opens(ctx, w.client.Keyset(oldKeyset), moved, wanEpochs)
}

func (w *wan) agentEpochs(ctx context.Context) (WANRow, error) {
	if err := w.oldObjects(ctx); err != nil {
		return WANRow{}, err
	}
	return w.withAgent(ctx, func(t *transit) (WANRow, error) {
		return w.best(func() error {
			return cmp.Or(together(wanEpochs, func(i int) error { return t.decrypt(ctx, oldKeyset, i+1, w.old[i], i) })...)
		})
	})
}

// decrypt checks that the agent decrypts an object to item i.
func (t *transit) decrypt(ctx context.Context, keyset string, epoch int, object []byte, i int) error {
	out, err := t.call(ctx, http.MethodPost, "decrypt/"+keyset, transitData{Ciphertext: fmt.Sprintf("vault:v%d:%s", epoch, base64.StdEncoding.EncodeToString(object))})
	return cmp.Or(err, isNumbered(i, out.Plaintext))
}

// agentMedian divides time by the round trip, since the callers' chains overlap.
func (w *wan) agentMedian(ctx context.Context) (WANRow, error) {
	const calls = 50
	return w.withAgent(ctx, func(t *transit) (WANRow, error) {
		seconds := make([]float64, wanCallers*calls)
		errs := together(wanCallers, func(i int) error {
			object, err := w.client.Keyset(w.keyset).Encrypt(ctx, numbered(i), nil)
			time.Sleep(w.rtt * time.Duration(i) / wanCallers) // callers in step would all share one request
			for j := 0; err == nil && j < calls; j++ {
				begin := time.Now()
				err = t.decrypt(ctx, w.keyset, 1, object, i)
				seconds[i*calls+j] = time.Since(begin).Seconds()
			}
			return err
		})
		median := stats.Median(seconds)
		return WANRow{RoundTrips: math.Round(100*median/w.rtt.Seconds()) / 100, Seconds: median}, cmp.Or(errs...)
	})
}

func (w *wan) agentList(ctx context.Context) (WANRow, error) {
	for len(w.keysets) < wanKeys {
		if err := w.addKeyset(ctx, fmt.Sprint("key", len(w.keysets))); err != nil {
			return WANRow{}, err
		}
	}
	return w.withAgent(ctx, func(t *transit) (WANRow, error) {
		return w.once(func() error { // the agent remembers the keys
			out, err := t.call(ctx, "LIST", "keys", transitData{})
			if err == nil && !slices.Equal(out.Keys, slices.Sorted(slices.Values(w.keysets))) {
				err = fmt.Errorf("the agent lists %d keys that are not the cluster's %d", len(out.Keys), wanKeys)
			}
			return err
		})
	})
}

// measureCommand measures one run of a command, and returns its standard output.
func (w *wan) measureCommand(ctx context.Context, args ...string) (out []byte, row WANRow, err error) {
	row, err = w.once(func() error {
		out, err = w.run(ctx, args...)
		return err
	})
	return out, row, err
}

func (w *wan) batchLines(ctx context.Context) (WANRow, error) {
	var lines []byte
	for i := range wanLines {
		lines = fmt.Appendf(lines, "{\"text\":%q}\n", numbered(i))
	}
	if err := os.WriteFile(filepath.Join(w.dir, "lines"), lines, 0o600); err != nil {
		return WANRow{}, err
	}
	out, row, err := w.measureCommand(ctx, "batch", "encrypt", "lines")
	if err != nil {
		return row, err
	}
	var objects [][]byte
	for line := range bytes.Lines(out) {
		var result struct{ Ciphertext []byte }
		if err := json.Unmarshal(line, &result); err != nil {
			return row, err
		}
		objects = append(objects, result.Ciphertext)
	}
	return row, opens(ctx, w.client.Keyset(w.keyset), objects, wanLines)
}

// writeFiles makes a directory of numbered files, which are encrypted unless keyset is empty.
func (w *wan) writeFiles(ctx context.Context, dir string, count int, keyset string) error {
	err := os.Mkdir(filepath.Join(w.dir, dir), 0o700)
	for i := 0; err == nil && i < count; i++ {
		name := filepath.Join(w.dir, dir, fmt.Sprintf("%04d", i))
		if keyset == "" {
			err = os.WriteFile(name, numbered(i), 0o600)
			continue
		}
		var f *os.File
		if f, err = os.Create(name + ".tae"); err == nil {
			err = errors.Join(w.client.Keyset(keyset).EncryptFile(ctx, f, bytes.NewReader(numbered(i)), nil), f.Close())
		}
	}
	return err
}

// filesOpen checks that each file decrypts to its number.
func (w *wan) filesOpen(ctx context.Context, keyset string, files [][]byte) error {
	for i, file := range files {
		r, err := w.client.Keyset(keyset).DecryptReader(ctx, bytes.NewReader(file), nil)
		if err != nil {
			return err
		}
		plaintext, err := io.ReadAll(r)
		if err = cmp.Or(err, isNumbered(i, plaintext)); err != nil {
			return err
		}
	}
	return nil
}

// overFiles measures a command, and returns the files below the directory out, in the order of
// their names.
func (w *wan) overFiles(ctx context.Context, out string, args ...string) (files [][]byte, row WANRow, err error) {
	if _, row, err = w.measureCommand(ctx, args...); err != nil {
		return nil, row, err
	}
	err = filepath.WalkDir(filepath.Join(w.dir, out), func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		data, err := os.ReadFile(path)
		files = append(files, data)
		return err
	})
	if err == nil && len(files) != wanFiles {
		err = fmt.Errorf("%d files were written, not %d", len(files), wanFiles)
	}
	return files, row, err
}

func (w *wan) encryptFiles(ctx context.Context) (WANRow, error) {
	if err := w.writeFiles(ctx, "plain", wanFiles, ""); err != nil {
		return WANRow{}, err
	}
	files, row, err := w.overFiles(ctx, "encrypted", "encrypt", "--output-dir", "encrypted", "plain")
	if err != nil {
		return row, err
	}
	return row, w.filesOpen(ctx, w.keyset, files)
}

func (w *wan) decryptFiles(ctx context.Context) (WANRow, error) {
	if err := w.writeFiles(ctx, "sealed", wanFiles, w.keyset); err != nil {
		return WANRow{}, err
	}
	files, row, err := w.overFiles(ctx, "decrypted", "decrypt", "--output-dir", "decrypted", "sealed")
	for i, plaintext := range files {
		err = cmp.Or(err, isNumbered(i, plaintext))
	}
	return row, err
}

func (w *wan) reencryptFiles(ctx context.Context) (WANRow, error) {
	const name = "stale" // of the keyset and of the directory
	if err := w.addKeyset(ctx, name); err != nil {
		return WANRow{}, err
	}
	if err := w.writeFiles(ctx, name, wanFiles, name); err != nil {
		return WANRow{}, err
	}
	if err := w.newEpoch(ctx, name); err != nil {
		return WANRow{}, err
	}
	files, row, err := w.overFiles(ctx, name, "rotate", "--reencrypt", "--keyset", name, name)
	if err != nil {
		return row, err
	}
	if err := inEpoch(2, files...); err != nil {
		return row, err
	}
	return row, w.filesOpen(ctx, name, files)
}

func (w *wan) forgottenConnections(ctx context.Context) (WANRow, error) {
	return w.withClient(ctx, w.keyset, func(k *client.Keyset) (WANRow, error) {
		request := w.request(ctx, k)
		if _, err := w.best(request); err != nil {
			return WANRow{}, err
		}
		for _, l := range w.links {
			l.mapping.Add(1)
		}
		row, err := w.once(request)
		return WANRow{Seconds: row.Seconds}, err
	})
}

// outage moves the third node far away, and silences the first while one caller keeps asking.
func (w *wan) outage(ctx context.Context) (WANRow, error) {
	far := 2*w.rtt + 100*time.Millisecond
	w.links[2].rtt.Store(int64(far))
	defer w.links[2].rtt.Store(int64(w.rtt))
	return w.withClient(ctx, w.keyset, func(k *client.Keyset) (WANRow, error) {
		request := w.request(ctx, k)
		if row, err := untilFaster(request, far, time.Now()); err != nil || row.Unfinished {
			return row, cmp.Or(err, errors.New("the client did not find the nearest nodes before the outage"))
		}
		end := time.Now().Add(wanOutage)
		w.links[0].silentUntil.Store(end.UnixNano())
		return untilFaster(request, far, end)
	})
}

// untilFaster repeats a request, and returns the time from begin to the first of ten in a row
// that each take less than limit.
func untilFaster(request func() error, limit time.Duration, begin time.Time) (WANRow, error) {
	lastSlow := begin
	for fast := 0; fast < 10; fast++ {
		if lastSlow.Sub(begin) > wanPatience {
			return WANRow{Seconds: wanPatience.Seconds(), Unfinished: true}, nil
		}
		sent := time.Now()
		if err := request(); err != nil {
			return WANRow{}, err
		}
		if time.Since(sent) >= limit || sent.Before(begin) {
			fast, lastSlow = -1, time.Now()
		}
	}
	return WANRow{Seconds: max(lastSlow.Sub(begin), 0).Seconds()}, nil
}
