//go:build !unix

package nodelist

import "os"

// checkOwner relies on the access control that the file inherits from its directory.
func checkOwner(*os.File, string) error { return nil }
