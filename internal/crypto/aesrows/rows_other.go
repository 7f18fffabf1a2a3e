//go:build !(amd64 || arm64) || purego

package aesrows

const accelerated = false

func subWord(uint32) uint32 { panic("internal error: no AES instructions") }

func four(*[lanes]row) { panic("internal error: no AES instructions") }

func eight(*[lanes]row) { panic("internal error: no AES instructions") }

func column(*byte, int, *Key, *[BlockSize]byte, *[InputSize]byte, int) {
	panic("internal error: no AES instructions")
}
