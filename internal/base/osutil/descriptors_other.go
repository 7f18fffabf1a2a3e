//go:build !unix

package osutil

import "math"

// DescriptorLimit returns the largest number, since this system sets no limit on open files.
func DescriptorLimit() uint64 { return math.MaxUint64 }
