package column

import "github.com/tae/tae/internal/base/ctxio"

// Every exported function that uses the database defers ctxio.ApplyNoEOF. A driver's error for a
// lost connection can match io.EOF, which no failure of a public package may.

// hideEOFExceptFrom returns a ctxio.ApplyNoEOF that spares the error of a callback, which it replaces to
// see that. A caller may stop with io.EOF, and expects it back.
func hideEOFExceptFrom(callback *func(Fault) error) func(*error) {
	report, stopped := *callback, false
	*callback = func(f Fault) error {
		err := report(f)
		stopped = stopped || err != nil
		return err
	}
	return func(err *error) {
		if !stopped {
			ctxio.ApplyNoEOF(err)
		}
	}
}
