package storemeta

// An Exclusion selects paths that a directory store leaves out.
type Exclusion interface {
	// Match reports whether a file, or a directory with all below it, is left out.
	Match(name string) bool
	// String distinguishes it from others in a cursor.
	String() string
}

// Files is a *client.FileStore, which this package cannot import.
type Files interface{ StoreID() string }

// Exclude makes a store that is not yet in use leave out some paths without reading them. A
// rotation passes each to RotateOptions.Ignored, with one of the reasons below. Package client
// supplies the implementation.
var Exclude func(Files, Exclusion)

// The reasons for what an Exclusion matches.
const (
	ReasonExcludedFile      = "excluded file"
	ReasonExcludedDirectory = "excluded directory"
)
