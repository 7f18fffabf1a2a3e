package hashrows

// lanes is the number of inputs that sumEight hashes.
const lanes = 8

// sumByEights is Sum with sumEight, and returns how many inputs it has hashed. It leaves out a single
// last one, for which crypto/sha256 is as fast. It wipes state, which is the kernel's only memory.
func (r *Rows) sumByEights(out [][Size]byte, state *[lanes][Size]byte) (done int) {
	defer clear(state[:])
	for done+1 < r.count {
		var rows [lanes]*byte
		for lane := range rows {
			rows[lane] = &r.buf[min(done+lane, r.count-1)*r.stride] // spare lanes repeat the last input
		}
		sumEight(state, &rows, r.stride)
		done += copy(out[done:], state[:])
	}
	wipeLowRegisters() // the copy has loaded the hashes again
	return done
}
