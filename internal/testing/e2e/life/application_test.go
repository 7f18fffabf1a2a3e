//go:build system

package life

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/testing/e2e"
)

// This file has the programs that run beside the steps. None repeats a call that has failed.

// These clients keep the first cluster file. Each has a machine of its name.
const (
	appClient    = "app"
	signUpClient = "registrar"
)

const (
	requestPause = 500 * time.Millisecond
	replicaPause = 5 * time.Second
	probePause   = 500 * time.Millisecond
)

// repeat calls f after each pause, until the life ends or stop is called, which waits for it.
func (l *life) repeat(pause time.Duration, f func()) (stop func()) {
	ctx, cancel := context.WithCancel(l.Ctx)
	done := make(chan struct{})
	l.background.Go(func() {
		defer close(done)
		for {
			select {
			case <-ctx.Done():
				return
			case <-time.After(pause):
				f()
			}
		}
	})
	return func() {
		cancel()
		<-done
	}
}

// watchProbe requires a node to stay ready once it has become so.
func (l *life) watchProbe(node string) (stop func()) {
	address, ready := l.ops[node], false
	return l.repeat(probePause, func() {
		if ready {
			l.monitor.observe(nodesStayReady, node, func() error { return probe(address) })
		} else {
			ready = probe(address) == nil
		}
	})
}

// clientOptions have the client on a machine log to a file there.
func (l *life) clientOptions(machine string) []client.Option {
	log, err := os.Create(filepath.Join(l.Home(machine), "log"))
	e2e.OrFatal(l.T, err)
	l.Cleanup(func() { _ = log.Close() })
	return []client.Option{client.WithConfigFile(filepath.Join(l.Home(machine), "client.yaml")), client.WithLogger(slog.New(slog.NewTextHandler(log, nil)))}
}

// openClient returns a client that lasts as long as the life.
func (l *life) openClient(options []client.Option) *client.Client {
	c, err := client.Open(l.Ctx, options...)
	l.require(commandsWork, err)
	l.background.Go(func() {
		<-l.Ctx.Done()
		_ = c.Close()
	})
	return c
}

// An application writes and reads messages and files. It is safe for concurrent use.
type application struct {
	ctx     context.Context
	monitor *monitor
	options []client.Option
	client  *client.Client
	file    string // to which it encrypts
	// failEvery, if set, makes the client fail one request in so many, for the control.
	failEvery int

	mu       sync.Mutex // held during each request
	random   *rand.Rand
	objects  map[string][]object // by the name of each keyset in use
	requests int
}

type object struct {
	plaintext, ciphertext []byte
	isFile                bool
}

func (l *life) startApplication() {
	a := &application{ctx: l.Ctx, monitor: l.monitor, options: l.clientOptions(appClient), file: filepath.Join(l.Home(appClient), "upload"),
		failEvery: l.failEvery, random: rand.New(rand.NewPCG(l.random.Uint64(), 0)), objects: map[string][]object{}}
	a.client = l.openClient(a.options)
	l.app = a
	l.repeat(requestPause, func() { a.useAny(a.client) })
	l.repeat(replicaPause, a.runReplica)
}

// inUse returns the names of the keysets that the application may use.
func (l *life) inUse() []string {
	names := slices.Clone(l.walkIns.created)
	for _, word := range l.in(active) {
		names = append(names, nameOf(word))
	}
	return names
}

// runReplica starts another instance for a moment, since that has no certificate in memory.
func (a *application) runReplica() {
	a.monitor.observe(requestsSucceed, appClient, func() error {
		c, err := client.Open(a.ctx, a.options...)
		if err != nil {
			return err
		}
		a.useAny(c)
		return c.Close()
	})
}

// useAll adds keysets to those in use, and uses each of them now.
func (a *application) useAll(names []string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, name := range names {
		a.use(a.client, name)
	}
}

// leave returns once the application no longer uses a keyset.
func (a *application) leave(name string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	delete(a.objects, name)
}

// forget drops all objects. They are in no store, so no pass rotates them.
func (a *application) forget() {
	a.mu.Lock()
	defer a.mu.Unlock()
	for name := range a.objects {
		a.objects[name] = nil
	}
}

func (a *application) useAny(c *client.Client) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if names := slices.Sorted(maps.Keys(a.objects)); len(names) > 0 {
		a.use(c, names[a.random.IntN(len(names))])
	}
}

// use writes an object, and reads that or an earlier one.
func (a *application) use(c *client.Client, name string) {
	k := c.Keyset(name)
	what := name
	if c != a.client {
		what += ", by a replica that has just started"
	}
	o := object{plaintext: fmt.Append(nil, "request ", a.requests), isFile: a.random.IntN(2) == 0}
	if !a.request("writing under "+what, func(ctx context.Context) error { return a.write(ctx, k, &o) }) {
		return
	}
	a.objects[name] = append(a.objects[name], o)
	o = a.objects[name][a.random.IntN(len(a.objects[name]))]
	a.request("reading under "+what, func(ctx context.Context) error { return o.verify(ctx, k) })
}

func (a *application) request(what string, call func(context.Context) error) (succeeded bool) {
	a.requests++
	ctx, cancel := context.WithCancel(a.ctx)
	defer cancel()
	if a.failEvery > 0 && a.requests%a.failEvery == 0 {
		cancel()
	}
	return a.monitor.observe(requestsSucceed, appClient, func() error {
		if err := call(ctx); err != nil {
			return fmt.Errorf("request %d, %s: %w", a.requests, what, err)
		}
		return nil
	})
}

func (a *application) write(ctx context.Context, k *client.Keyset, o *object) (err error) {
	if !o.isFile {
		o.ciphertext, err = k.Encrypt(ctx, o.plaintext, nil)
		return err
	}
	f, err := os.Create(a.file)
	if err != nil {
		return err
	}
	if err := errors.Join(k.EncryptFile(ctx, f, bytes.NewReader(o.plaintext), nil), f.Close()); err != nil {
		return fmt.Errorf("a file: %w", err)
	}
	o.ciphertext, err = os.ReadFile(a.file)
	return err
}

func (o object) verify(ctx context.Context, k *client.Keyset) error {
	got, err := o.decrypt(ctx, k)
	if err == nil && !bytes.Equal(got, o.plaintext) {
		return fmt.Errorf("got the plaintext %q, want %q", got, o.plaintext)
	}
	return err
}

func (o object) decrypt(ctx context.Context, k *client.Keyset) ([]byte, error) {
	if !o.isFile {
		return k.Decrypt(ctx, o.ciphertext, nil)
	}
	r, err := k.DecryptReader(ctx, bytes.NewReader(o.ciphertext), nil)
	if err != nil {
		return nil, fmt.Errorf("a file: %w", err)
	}
	return io.ReadAll(r)
}

// createKeyset signs a tenant up. It is safe for concurrent use.
func (l *life) createKeyset(name string) (succeeded bool) {
	return l.monitor.observe(signUpsSucceed, signUpClient, func() error {
		_, err := l.registrar.CreateKeyset(l.Ctx, name)
		return err
	})
}

// walkIns are the tenants that sign up in the middle of a step. The model lacks them, since their
// members depend on timing.
type walkIns struct {
	created []string
	waiting string // its sign-up has failed in a window, or is under way
}

// maxWalkIns is low, since each keyset makes every later step dearer.
const maxWalkIns = 2

// besideSignUp takes a step that lasts about so long, and has a tenant sign up at a drawn moment of it.
func (l *life) besideSignUp(lasts time.Duration, perform func()) {
	w := &l.walkIns
	if !l.busy || lasts == 0 || w.waiting != "" || len(w.created) == maxWalkIns || l.random.IntN(2) == 0 {
		perform()
		return
	}
	name := fmt.Sprint("tenant-w", len(w.created)+1)
	delay := time.Duration(l.random.Int64N(int64(lasts)))
	w.waiting = name
	ctx, cancel := context.WithTimeout(l.Ctx, delay)
	defer cancel()
	done := make(chan struct{})
	l.background.Go(func() {
		defer close(done)
		<-ctx.Done()
		l.record(fmt.Sprintf("%s: %s signs up\n", time.Now().Format(clock), name))
		l.createKeyset(name)
	})
	perform()
	cancel()
	<-done
}

// admitWalkIn repeats the last such sign-up once no window is open.
func (l *life) admitWalkIn() {
	if w := &l.walkIns; w.waiting != "" && l.complete() && l.createKeyset(w.waiting) {
		w.created, w.waiting = append(w.created, w.waiting), ""
	}
}
