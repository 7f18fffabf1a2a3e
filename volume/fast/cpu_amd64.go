//go:build amd64 && !purego

package fast

import "github.com/klauspost/cpuid/v2"

func bestBackend() backend {
	switch {
	case !cpuid.CPU.Supports(cpuid.AVX, cpuid.AESNI, cpuid.CLMUL):
		return portable
	case !cpuid.CPU.Supports(cpuid.AVX2, cpuid.VAES, cpuid.VPCLMULQDQ):
		return narrow
	}
	return wide
}
