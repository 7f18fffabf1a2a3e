package storemeta

import "errors"

// ErrArchived is matched by the error for an entry that must be restored first: that of Open if
// there is no record of its epochs, or the record cannot be read, and that of Replace.
var ErrArchived = errors.New("the object is archived")
