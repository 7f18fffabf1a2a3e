//go:build amd64 && !purego

package ctrsum

import "github.com/klauspost/cpuid/v2"

var accelerated = cpuid.CPU.Supports(cpuid.AESNI, cpuid.AVX2, cpuid.VAES)

// These are in kernel_amd64.s.

// expand computes the round keys (FIPS 197, 5.2).
//
//go:noescape
func expand(s *schedule, key *[KeySize]byte)

// xorRuns is Keys.XOR for runs times runSize bytes that start at a block. There must be
// at least one run and one key.
//
//go:noescape
func xorRuns(dst, src *byte, runs int, keys []schedule, block uint64)
