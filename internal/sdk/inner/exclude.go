package inner

// An Exclusion selects paths that a directory store leaves out.
type Exclusion interface {
	// Match reports whether a file, or a directory with all below it, is left out.
	Match(name string) bool
	// String distinguishes it from others in a cursor.
	String() string
}

// Files lies behind the Door of a client.FileStore. Set it before the store is in use.
type Files struct {
	// Excluded selects paths that the store leaves out without reading them, and may be nil. A
	// rotation passes each to RotateOptions.Ignored, with one of the reasons below.
	Excluded Exclusion
	// Complete is RotateOptions.Complete for client.ApplyToken, which has no options.
	Complete func(name string) bool
}

// The reasons for what an Exclusion matches.
const (
	ReasonExcludedFile      = "excluded file"
	ReasonExcludedDirectory = "excluded directory"
)
