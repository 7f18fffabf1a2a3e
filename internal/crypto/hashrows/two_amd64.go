//go:build amd64 && !purego

package hashrows

import "github.com/klauspost/cpuid/v2"

var accelerated = cpuid.CPU.Supports(cpuid.SHA, cpuid.SSSE3, cpuid.SSE4, cpuid.AVX)

// sumTwo hashes two padded inputs of so many blocks. It is in two_amd64.s.
//
//go:noescape
func sumTwo(outA, outB *[Size]byte, a, b *byte, blocks int)
