//go:build !amd64 || purego

package hashrows

const hasAVX512 = false

func sumEight(*[lanes][Size]byte, *[lanes]*byte, int) { panic("internal error: no AVX-512") }

func wipeLowRegisters() { panic("internal error: no AVX-512") }
