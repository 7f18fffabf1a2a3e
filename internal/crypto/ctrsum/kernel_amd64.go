//go:build amd64 && !purego

package ctrsum

import "github.com/klauspost/cpuid/v2"

var accelerated = cpuid.CPU.Supports(cpuid.AESNI, cpuid.AVX2, cpuid.VAES)

// These are in kernel_amd64.s.

// expand computes the round keys (FIPS 197, 5.2).
//
//go:noescape
func expand(s *schedule, key *[KeySize]byte)

// xorRuns is Keys.XOR for one key and runs times runSize bytes. There must be at least one
// run, off must be a multiple of runSize, and all bytes must lie in one segment.
//
//go:noescape
func xorRuns(dst, src *byte, runs int, key *schedule, off uint64, scratch *table)
