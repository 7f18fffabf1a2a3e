//go:build !amd64 || purego

package hashrows

const accelerated = false

func sumTwo(_, _ *[Size]byte, _, _ *byte, _ int) { panic("internal error: no SHA instructions") }
