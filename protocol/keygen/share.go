package keygen

import "github.com/tae/tae/dprf"

// Share prepares the keys of a complete TAE1 attempt for use. It returns ErrKeyCheck if they
// no longer match the certificate.
func (a *Attempt) Share() (*dprf.Share, error) {
	if a.tae3() || a.cert == nil {
		return nil, ErrKeyCheck
	}
	share, err := dprf.NewShare(a.layout, a.self, a.keys)
	if err != nil {
		return nil, err
	}
	// Afterwards, so that no corruption falls between this check and the share's checksums.
	if err := a.checkKeys(); err != nil {
		return nil, err
	}
	return share, nil
}
