package volume

// A holeMap finds the holes of an open volume. It takes no lock, so its answer for a range that
// is being changed may be outdated.
type holeMap struct {
	storage storage
	size    int64 // of the plaintext
	sector  int64
	sparse  bool
}

func (m holeMap) Sparse() bool { return m.sparse }

func (m holeMap) Extent(offset int64) (length int64, hole bool) {
	// In any other volume, stored zeros decrypt to noise.
	if !m.sparse {
		return m.size - offset, false
	}

	// A sector is a hole only if all of it is one, and the storage may have smaller blocks.
	start := offset - offset%m.sector
	end := m.storage.nextData(Overhead+start) - Overhead
	end -= end % m.sector
	if end == start {
		end = m.storage.nextHole(Overhead+start) - Overhead
		end = max(roundUp(end, m.sector), start+m.sector)
		return min(end, m.size) - offset, false
	}
	if end < m.size {
		return end - offset, true
	}

	// No data follows, but neither does any in a truncated file. That must be read, and so fail.
	complete := readFull(m.storage, make([]byte, 1), Overhead+roundUp(m.size, m.sector)-1) == nil
	return m.size - offset, complete
}
