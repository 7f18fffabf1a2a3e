//go:build !unix

package client

import "math"

func descriptorLimit() uint64 { return math.MaxUint64 }
