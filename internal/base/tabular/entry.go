package tabular

import (
	"errors"
	"fmt"
	"strconv"
)

// These entries are valid under another request, so their line is no header.
var (
	errNegative = errors.New("negative entries need `dot request --signed`")
	errFraction = errors.New("not a whole number; decimals need `dot request --scale`, such as --scale 100")
)

// A decimal entry is read to entryDecimals places before it is scaled.
const (
	entryDecimals = 12
	entryUnit     = 1_000_000_000_000
)

// entry converts one cell of a vector.
func (v *Vectors) entry(text string) (int32, error) {
	read := v.wholeEntry
	if v.o.Scale > 1 {
		read = v.scaledEntry
	}
	entry, err := read(text)
	switch limit := int64(v.o.MaxEntry); {
	case err != nil:
		return 0, err
	case entry < 0 && v.o.Scale == 0:
		return 0, fmt.Errorf("the entry is outside 0 to %d; %w", limit, errNegative)
	case entry < -limit || entry > limit:
		return 0, v.rangeError()
	}
	return int32(entry), nil
}

func (v *Vectors) rangeError() error {
	low, high := 0.0, float64(v.o.MaxEntry)
	if v.o.Scale > 0 {
		high /= float64(v.o.Scale)
		low = -high
	}
	return fmt.Errorf("the entry is outside %g to %g, the range set by `dot request --max`", low, high)
}

func (v *Vectors) wholeEntry(text string) (int64, error) {
	if entry, err := strconv.ParseInt(text, 10, 64); err == nil {
		return entry, nil
	}
	entry, rounded, err := v.r.parse(text, 0, 0)
	if err == nil && rounded {
		return 0, errFraction
	}
	return entry, err
}

// scaledEntry returns text times the scale. Halves are rounded away from zero.
func (v *Vectors) scaledEntry(text string) (int64, error) {
	var mark byte
	if v.o.MaxEntry/v.o.Scale < 1000 { // then 1.234 is out of range unless it has decimals
		mark = impliedMark(text)
	}
	units, rounded, err := v.r.parse(text, entryDecimals, mark)
	if err != nil {
		return 0, err
	}
	size, scale := max(units, -units), int64(v.o.Scale)
	// In two parts, because size times scale may overflow.
	whole, fraction := size/entryUnit, size%entryUnit
	entry := whole*scale + (fraction*scale+entryUnit/2)/entryUnit
	nonzero := units != 0 || rounded
	if nonzero && entry == 0 {
		v.zeroed++
	}
	if units < 0 {
		return -entry, nil
	}
	return entry, nil
}

// warnOfZeroed reports the entries that the scale has rounded to zero since the last call.
func (v *Vectors) warnOfZeroed() {
	if v.zeroed == 0 {
		return
	}
	v.o.Warn(fmt.Sprintf("%v (%d in all); to keep such entries, the requester must choose a larger --scale", v.firstZeroed, v.zeroed))
	v.zeroed = 0
}
