//go:build amd64 && !purego

package hashrows

import "github.com/klauspost/cpuid/v2"

var hasAVX512 = cpuid.CPU.Supports(cpuid.AVX, cpuid.AVX2, cpuid.AVX512F, cpuid.AVX512VL)

// sumEight hashes eight padded inputs of size bytes each. It writes no memory but out, and wipes
// the vector registers. It is in eight_amd64.s.
//
//go:noescape
func sumEight(out *[lanes][Size]byte, rows *[lanes]*byte, size int)

// wipeLowRegisters wipes the first 16 vector registers, through which Go copies memory.
func wipeLowRegisters()
