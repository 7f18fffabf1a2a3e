package s3store_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/rotation"
	"github.com/tae/tae/internal/rotation/s3"
	"github.com/tae/tae/internal/sdk/tokenlist"
	"github.com/tae/tae/internal/testing/must"
	"github.com/tae/tae/internal/testing/s3test"
	"github.com/tae/tae/taetest"
)

// An operator does to a bucket what the commands do.
type operator struct {
	t      *testing.T
	keyset *client.Keyset
	source s3.Source
	bucket string
	// patience and partSize replace the store's, unless they are zero.
	patience time.Duration
	partSize int64
}

// An outcome is what the user is told.
type outcome struct {
	mu       sync.Mutex
	named    map[string]string // the problem of each object that has one
	warnings []string
	passed   bool // of a check
	err      error
}

func (o *outcome) warn(err error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.warnings = append(o.warnings, err.Error())
}

func (o *outcome) String() string {
	return fmt.Sprintf("named %q, warnings %q, error %v", o.named, o.warnings, o.err)
}

func (o *outcome) countWarnings(text string) (count int) {
	for _, warning := range o.warnings {
		if strings.Contains(warning, text) {
			count++
		}
	}
	return count
}

type pass = func(rotation.Target, rotation.Options) (*rotation.Report, error)

// run opens the bucket anew for each pass, as separate commands would. It ends at an error.
func (p *operator) run(passes ...pass) *outcome {
	o := &outcome{named: map[string]string{}}
	options := rotation.Options{OnUnexamined: func(name, reason string) { o.named[name] = reason }}
	options.Warn = o.warn
	options.OnResult = func(x rotation.Result) error {
		if x.Notable && (x.Err != nil || x.State == client.RotateWould) {
			o.named[x.Name] = rotation.DescribeFailure(x.Rotated)
		}
		return nil
	}
	for _, pass := range passes {
		target, err := p.source.Open(p.t.Context(), "s3://"+p.bucket, o.warn)
		must.Succeed(p.t, err)
		if p.patience != 0 {
			target.(interface{ Shrink(time.Duration, int64) }).Shrink(p.patience, p.partSize)
		}
		report, err := pass(target, options)
		if o.err = errors.Join(err, target.Close()); o.err != nil {
			break
		}
		o.passed = report.Verdict(rotation.Policy{}).Passed()
	}
	return o
}

func (p *operator) rotate() *outcome {
	return p.run(func(t rotation.Target, o rotation.Options) (*rotation.Report, error) {
		return rotation.Run(p.t.Context(), p.keyset, t, o)
	})
}

func (p *operator) check() *outcome {
	return p.run(func(t rotation.Target, o rotation.Options) (*rotation.Report, error) {
		o.Check = true
		return rotation.Run(p.t.Context(), p.keyset, t, o)
	})
}

// applyTokens lists the headers, issues their tokens and applies them.
func (p *operator) applyTokens() *outcome {
	ctx := p.t.Context()
	var headers, tokens bytes.Buffer
	list := func(t rotation.Target, o rotation.Options) (*rotation.Report, error) {
		return rotation.ListHeaders(ctx, &headers, t, rotation.Options{})
	}
	apply := func(t rotation.Target, o rotation.Options) (*rotation.Report, error) {
		if _, err := rotation.IssueTokens(ctx, p.keyset, &tokens, &headers, time.Hour, rotation.Options{}); err != nil {
			return nil, err
		}
		index, err := tokenlist.ReadIndex(&tokens, time.Now())
		if err != nil {
			return nil, err
		}
		defer index.Close()
		return rotation.ApplyTokens(ctx, index, t, o)
	}
	return p.run(list, apply)
}

// A sample is an object and its plaintext.
type sample struct{ plain, object []byte }

// oldSamples returns a keyset in epoch 2, and a layered object of epoch 1 for each size.
func oldSamples(t *testing.T, sizes ...int) (*client.Keyset, []sample) {
	s3test.IsolateEnvironment()
	cluster := taetest.NewCluster(t, 3, 2)
	k, err := cluster.Client("app").Keyset("default").WithMode("layered")
	must.Succeed(t, err)
	var samples []sample
	for i, size := range sizes {
		plain := bytes.Repeat([]byte{byte(i)}, size)
		var object bytes.Buffer
		w := k.EncryptWriter(t.Context(), &object, nil)
		_, err := w.Write(plain)
		must.Succeed(t, errors.Join(err, w.Close()))
		samples = append(samples, sample{plain, object.Bytes()})
	}
	cluster.Rotate("default")
	return k, samples
}

// wantRotated expects data to be the sample in epoch 2.
func (p *operator) wantRotated(key string, data []byte, s sample) {
	p.t.Helper()
	info, err := client.Inspect(bytes.NewReader(data))
	if err != nil || info.Epoch != 2 {
		p.t.Errorf("%s: got %+v and %v, want epoch 2", key, info, err)
		return
	}
	src, err := p.keyset.DecryptReader(p.t.Context(), bytes.NewReader(data), nil)
	must.Succeed(p.t, err)
	plain, err := io.ReadAll(src)
	if err != nil || !bytes.Equal(plain, s.plain) {
		p.t.Errorf("%s: got %d bytes and %v, want its plaintext", key, len(plain), err)
	}
}
