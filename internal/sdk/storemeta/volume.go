package storemeta

import "errors"

// ErrVolume is the error of a result for a volume that the store cannot rewrap.
var ErrVolume = errors.New("it is an encrypted volume, which must be rewrapped in place as a local file")
