//go:build !linux

package volume

// Other systems lack byte locks that belong to the open file, so no volume counts as served.

func (*file) lockHeader(access) error { return nil }
func (*file) releaseHeader()          {}
func (*file) served() bool            { return false }
