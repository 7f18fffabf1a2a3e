//go:build !linux

package volume

import "math"

func (f *file) punch(offset, length int64) error { return writeZeros(f, offset, length) }

func (f *file) nextData(offset int64) int64 { return offset }

func (f *file) nextHole(int64) int64 { return f.length }

func freeSpace(string) uint64 { return math.MaxUint64 }
