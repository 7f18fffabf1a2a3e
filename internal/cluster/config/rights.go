package config

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
)

// A Right is encrypt, decrypt, rotate, create, decrypt:ID, write:HASH or run:HASH.
type Right string

// ParseRight returns the canonical form of a right.
func ParseRight(text string) (Right, error) {
	right := Right(strings.ToLower(strings.TrimSpace(text)))
	if digits, ok := strings.CutPrefix(string(right), objectRight); ok {
		if _, err := parseIdentity(digits); err != nil {
			return "", fmt.Errorf("right %q: %w", shorten(text), err)
		}
		return right, nil
	}
	if list, _ := new(ComputeRights).list(right); list == nil && new(PolicyRights).flag(right) == nil {
		return "", fmt.Errorf("right %q is not encrypt, decrypt, rotate, create, decrypt:ID, write:HASH or run:HASH", shorten(text))
	}
	return right, nil
}

func (r *PolicyRights) flag(right Right) *bool {
	switch right {
	case "encrypt":
		return &r.Encrypt
	case "decrypt":
		return &r.Decrypt
	case "rotate":
		return &r.Rotate
	case "create":
		return &r.Create
	}
	return nil
}

func (c *ComputeRights) list(right Right) (list *[]Hash, hash Hash) {
	kind, digits, _ := strings.Cut(string(right), ":")
	if hash.UnmarshalText([]byte(digits)) != nil {
		return nil, hash
	}
	return map[string]*[]Hash{"write": &c.Write, "run": &c.Run}[kind], hash
}

// List returns the rights, including expired ones.
func (r PolicyRights) List() (list []Right) {
	for _, right := range []Right{"encrypt", "decrypt", "rotate", "create"} {
		if *r.flag(right) {
			list = append(list, right)
		}
	}
	if r.Compute != nil {
		for _, hash := range r.Compute.Write {
			list = append(list, Right("write:"+hash.String()))
		}
		for _, hash := range r.Compute.Run {
			list = append(list, Right("run:"+hash.String()))
		}
	}
	return list
}

// set copies what it changes, because copies of r share the lists.
func (r *PolicyRights) set(right Right, allowed bool) {
	if flag := r.flag(right); flag != nil {
		*flag = allowed
		return
	}
	var compute ComputeRights
	if r.Compute != nil {
		compute = *r.Compute
	}
	if list, hash := compute.list(right); list != nil {
		*list = slices.DeleteFunc(slices.Clone(*list), func(h Hash) bool { return h == hash })
		if allowed {
			*list = append(*list, hash)
		}
	}
	if r.Compute = &compute; len(compute.Write)+len(compute.Run) == 0 {
		r.Compute = nil
	}
}

// Without returns r without a right.
func (r PolicyRights) Without(right Right) PolicyRights {
	r.set(right, false)
	r.Expires = maps.Clone(r.Expires)
	delete(r.Expires, string(right))
	return r
}

// With returns r with a right that ends at expires, or never if that is 0.
func (r PolicyRights) With(right Right, expires Time) PolicyRights {
	r = r.Without(right)
	r.set(right, true)
	if expires != 0 {
		if r.Expires == nil {
			r.Expires = map[string]Time{}
		}
		r.Expires[string(right)] = expires
	}
	return r
}

// At returns the rights that have not expired. It reads the clock only if one can expire.
func (r PolicyRights) At(now func() time.Time) PolicyRights {
	for right, expires := range r.Expires {
		if expires.Reached(now()) {
			r.set(Right(right), false)
		}
	}
	return r
}

// checkExpires refuses an expiry that limits nothing: a misspelled one would leave the
// right permanent.
func (r PolicyRights) checkExpires() error {
	granted := map[string]bool{}
	for _, right := range r.List() {
		granted[string(right)] = true
	}
	for right, expires := range r.Expires {
		switch {
		case !granted[right]:
			return fmt.Errorf("expires.%s: this entry grants no such right; correct or remove it", shorten(right))
		case expires == 0:
			return fmt.Errorf("expires.%s: %w", right, errTime)
		}
	}
	return nil
}

// A Time is in Unix seconds, and written as in RFC 3339.
type Time int64

var errTime = errors.New("expected a time with a zone, such as 2030-01-31T18:00:00Z")

// Reached reports whether now is t or later.
func (t Time) Reached(now time.Time) bool { return now.Unix() >= int64(t) }

func (t Time) String() string { return time.Unix(int64(t), 0).UTC().Format(time.RFC3339) }

// MarshalText implements encoding.TextMarshaler.
func (t Time) MarshalText() ([]byte, error) { return []byte(t.String()), nil }

// UnmarshalText also accepts a space after the date, as YAML libraries write it.
func (t *Time) UnmarshalText(text []byte) error {
	parsed, err := time.Parse(time.RFC3339, strings.Replace(string(text), " ", "T", 1))
	if err != nil {
		return errTime
	}
	*t = Time(parsed.Unix())
	return nil
}
