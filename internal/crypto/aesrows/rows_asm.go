//go:build (amd64 || arm64) && !purego

package aesrows

// These are in rows_amd64.s and rows_arm64.s.

// subWord is the S-box for each byte (FIPS 197, 5.2).
//
//go:noescape
func subWord(w uint32) uint32

// four computes the first four rows, eight all.
//
//go:noescape
func four(rows *[lanes]row)

//go:noescape
func eight(rows *[lanes]row)

// column computes runs times eight MACs under one key. runs must be positive.
//
//go:noescape
func column(dst *byte, stride int, key *Key, first *[BlockSize]byte, in *[InputSize]byte, runs int)
