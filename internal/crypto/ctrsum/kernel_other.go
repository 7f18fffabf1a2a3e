//go:build !amd64 || purego

package ctrsum

const accelerated = false

func expand(*schedule, *[KeySize]byte) { panic("internal error: no VAES instructions") }

func xorRuns(*byte, *byte, int, *schedule, uint64, *table) {
	panic("internal error: no VAES instructions")
}
