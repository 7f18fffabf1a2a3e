package bench

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime/pprof"
	"sync"
)

// profiler takes CPU profiles of its process.
type profiler struct {
	mu  sync.Mutex
	out *bytes.Buffer // nil: none is being taken
}

// toggle starts a profile and returns nothing, or ends it and returns it.
func (p *profiler) toggle() []byte {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.out == nil {
		p.out = new(bytes.Buffer)
		if err := pprof.StartCPUProfile(p.out); err != nil {
			p.out = nil
		}
		return nil
	}
	pprof.StopCPUProfile()
	b := p.out.Bytes()
	p.out = nil
	return b
}

// profile starts profiles of all processes; stop writes them to dir.
func (c *cluster) profile(ctx context.Context, dir string) (stop func() error, err error) {
	if dir == "" {
		return func() error { return nil }, nil
	}
	if c.host == nil {
		return nil, fmt.Errorf("%w: cannot profile the nodes of a running cluster", ErrUsage)
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return nil, err
	}
	own := new(profiler)
	all := func() error {
		var errs []error
		save := func(name string, b []byte) {
			if len(b) > 0 {
				file := fmt.Sprintf("%v-%d-%d-%s.pprof", c.suite, c.params.N, c.params.T, name)
				errs = append(errs, os.WriteFile(filepath.Join(dir, file), b, 0o644))
			}
		}
		save("client", own.toggle())
		for i := 1; i <= c.params.N; i++ {
			b, err := c.host.Call(ctx, i, []byte{opProfile})
			errs = append(errs, err)
			save(fmt.Sprintf("n%d", i), b)
		}
		return errors.Join(errs...)
	}
	return all, all()
}
