package dprf

import (
	"errors"
	"fmt"
)

// Bounds of a TAE1 keyset (docs/spec.md section 3).
const (
	MaxNodes = 64     // a set of nodes is one 64-bit word
	MaxKeys  = 20_000 // C(n, t-1); above it every object carries too many tags
)

// Errors of Params.Validate.
var (
	ErrThreshold   = errors.New("dprf: invalid threshold")
	ErrTooManyKeys = errors.New("dprf: too many keys")
)

// Params are the number of nodes and the threshold. Any T of the N nodes can evaluate the
// function; T-1 nodes learn nothing about its values.
type Params struct{ N, T int }

// Validate checks the threshold, and that TAE1 would have at most MaxKeys keys. allowOne
// is that of ValidateThreshold.
func (p Params) Validate(allowOne bool) error {
	if err := p.ValidateThreshold(allowOne); err != nil {
		return err
	}
	if k, ok := binomial(p.N, p.T-1); !ok || k > MaxKeys {
		return fmt.Errorf("%w: n = %d, t = %d needs C(%d, %d) keys, more than %d; use a public-key (tae3) keyset",
			ErrTooManyKeys, p.N, p.T, p.N, p.T-1, MaxKeys)
	}
	return nil
}

// ValidateThreshold checks that 2 <= T <= N <= MaxNodes. With allowOne it also accepts T
// = 1, where each node alone can evaluate the function.
func (p Params) ValidateThreshold(allowOne bool) error {
	low := 2
	if allowOne {
		low = 1
	}
	switch {
	case p.N < 1 || p.N > MaxNodes:
		return fmt.Errorf("%w: n = %d, must be 1 to %d", ErrThreshold, p.N, MaxNodes)
	case p.T > p.N:
		return fmt.Errorf("%w: t = %d of n = %d nodes; t counts the nodes needed and cannot exceed n", ErrThreshold, p.T, p.N)
	case p.T == 1 && !allowOne:
		return fmt.Errorf("%w: t = 1 lets any single node decrypt; use t >= 2, or --insecure-threshold-one to accept this", ErrThreshold)
	case p.T < low:
		return fmt.Errorf("%w: t = %d, must be at least %d", ErrThreshold, p.T, low)
	}
	return nil
}

// All returns the set of all nodes.
func (p Params) All() Set { return ^Set(0) >> (MaxNodes - p.N) }

// Keys returns C(n, t-1), the number of keys of an epoch and of tags of an object. The
// parameters must be valid.
func (p Params) Keys() int {
	k, _ := binomial(p.N, p.T-1)
	return k
}

// Held returns C(n-1, t-1), the number of keys that one node holds.
func (p Params) Held() int {
	k, _ := binomial(p.N-1, p.T-1)
	return k
}

// binomial returns C(n, k). It returns false if the value is far above MaxKeys.
func binomial(n, k int) (int, bool) {
	if k < 0 || k > n {
		return 0, true
	}
	k = min(k, n-k)
	c := 1
	for i := 1; i <= k; i++ {
		c = c * (n - k + i) / i
		if c > 1<<40 {
			return 0, false
		}
	}
	return c, true
}
