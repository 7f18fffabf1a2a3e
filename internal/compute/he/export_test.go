package he

// EncryptSeeded is Encrypt with the seeds 1, 2, ... in the first byte.
func (k *PublicKey) EncryptSeeded(rows []int64) ([][]byte, error) { return k.encrypt(rows, counter()) }

func counter() func() [32]byte {
	var seed [32]byte
	return func() [32]byte { seed[0]++; return seed }
}

func Must[V any](v V, err error) V {
	if err != nil {
		panic(err)
	}
	return v
}

func Never() error { return nil }

func KeyOf(shares []Share) *PublicKey {
	var parts [][]byte
	for _, s := range shares {
		parts = append(parts, s.Public())
	}
	return Must(NewPublicKey(shares[0].ID, parts))
}

func ColumnOf(pieces [][]byte, err error) (c Column) {
	for i, piece := range Must(pieces, err) {
		Must(0, c.Set(i, piece))
	}
	return c
}

func PartsOf(shares []Share, r *Result) (parts [][]byte) {
	for _, s := range shares {
		parts = append(parts, s.Part(r))
	}
	return parts
}
