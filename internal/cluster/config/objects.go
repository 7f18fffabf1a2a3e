package config

import (
	"cmp"
	"encoding/hex"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"time"
)

// MaxObjectGrants bounds the object grants of a policy. With the longest names they fill
// less than half of maxYAML.
const MaxObjectGrants = 20_000

// An ObjectGrant lets a client decrypt the object with one identity.
type ObjectGrant struct {
	Client  string `json:"-"`
	Keyset  string `json:"keyset"`
	Object  Hash   `json:"identity"`
	Expires Time   `json:"expires,omitzero"` // 0: never
}

// Right returns the grant as commands name it.
func (g ObjectGrant) Right() Right { return Right(objectRight + g.Object.String()) }

// Expired reports whether the grant has ended.
func (g ObjectGrant) Expired(now time.Time) bool { return g.Expires != 0 && g.Expires.Reached(now) }

func (g ObjectGrant) key() string { return g.Keyset + "/" + g.Object.String() }

const objectRight = "decrypt:"

// Object returns the identity that a right of the form decrypt:ID names.
func (r Right) Object() (id Hash, ok bool) {
	digits, ok := strings.CutPrefix(string(r), objectRight)
	id, err := parseIdentity(digits)
	return id, ok && err == nil
}

func parseIdentity(digits string) (Hash, error) {
	const want = "the identity that `tae-client inspect` prints, 64 lowercase hexadecimal digits"
	switch b, err := hex.DecodeString(digits); {
	case err == nil && len(b) == 8:
		return Hash{}, errors.New("an audit ID is too short to name one object; give " + want)
	case err != nil || len(b) != len(Hash{}) || digits != strings.ToLower(digits):
		return Hash{}, errors.New("expected " + want)
	default:
		return Hash(b), nil
	}
}

// An Expiry is a Time or "never". It has no default, so that a missing value is not permanent.
type Expiry Time

const never Expiry = math.MaxInt64

var errExpiry = fmt.Errorf("%w, or never", errTime)

// MarshalText implements encoding.TextMarshaler.
func (e Expiry) MarshalText() ([]byte, error) {
	if e == never {
		return []byte("never"), nil
	}
	return Time(e).MarshalText()
}

// UnmarshalText implements encoding.TextUnmarshaler.
func (e *Expiry) UnmarshalText(text []byte) error {
	if *e = never; string(text) != "never" && (*Time)(e).UnmarshalText(text) != nil {
		*e = 0
		return errExpiry
	}
	return nil
}

func parseObjectGrant(client, key string, expiry Expiry) (g ObjectGrant, err error) {
	keyset, digits, _ := strings.Cut(key, "/")
	g = ObjectGrant{Client: client, Keyset: keyset}
	if !namePattern().MatchString(keyset) || digits == "" {
		return g, errors.New("expected KEYSET/IDENTITY, with one keyset and no pattern")
	}
	if g.Object, err = parseIdentity(digits); err == nil && expiry == 0 {
		err = errExpiry
	}
	if expiry != never {
		g.Expires = Time(expiry)
	}
	return g, err
}

// ObjectGrants returns a client's object grants by keyset and identity, including expired ones.
func (p *Policy) ObjectGrants(client string) (list []ObjectGrant) {
	for _, key := range slices.Sorted(maps.Keys(p.Objects[client])) {
		if g, err := parseObjectGrant(client, key, p.Objects[client][key]); err == nil { // LoadPolicy has reported the others
			list = append(list, g)
		}
	}
	return list
}

// AllObjectGrants returns the ObjectGrants of every client, by name.
func (p *Policy) AllObjectGrants() (list []ObjectGrant) {
	for _, client := range slices.Sorted(maps.Keys(p.Objects)) {
		list = append(list, p.ObjectGrants(client)...)
	}
	return list
}

// GrantObject adds a grant or replaces its expiry. It reports false, and changes nothing, if
// that would make a permanent grant expire.
func (p *Policy) GrantObject(g ObjectGrant) bool {
	if g.Expires != 0 && p.Objects[g.Client][g.key()] == never {
		return false
	}
	if p.Objects == nil {
		p.Objects = map[string]map[string]Expiry{}
	}
	if p.Objects[g.Client] == nil {
		p.Objects[g.Client] = map[string]Expiry{}
	}
	p.Objects[g.Client][g.key()] = cmp.Or(Expiry(g.Expires), never)
	return true
}

// RemoveObjectGrants removes the grants that match. The section goes with its last grant, so
// that earlier releases can read the file again.
func (p *Policy) RemoveObjectGrants(match func(ObjectGrant) bool) {
	for _, g := range p.AllObjectGrants() {
		if match(g) {
			delete(p.Objects[g.Client], g.key())
		}
	}
	maps.DeleteFunc(p.Objects, func(_ string, grants map[string]Expiry) bool { return len(grants) == 0 })
}

func (p *Policy) checkObjects() error {
	count := 0
	for client, grants := range p.Objects {
		count += len(grants)
		for key, expiry := range grants {
			if _, err := parseObjectGrant(client, key, expiry); err != nil {
				return fmt.Errorf("objects.%s.%s: %w", shorten(client), shorten(key), err)
			}
		}
	}
	if count > MaxObjectGrants {
		return fmt.Errorf("objects: %d grants exceed the limit of %d; revoke some, or let them expire", count, MaxObjectGrants)
	}
	return nil
}
