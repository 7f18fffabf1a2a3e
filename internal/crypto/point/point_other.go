//go:build !amd64 || purego || transparent

package point

import "github.com/gtank/ristretto255"

// A Point is an element of the group. The zero value is valid only as a receiver.
type Point = ristretto255.Element
