package registers

// Read copies Z0 to Z31 to out. The processor must have AVX-512.
//
//go:noescape
func Read(out *[32][64]byte)
