package column

import "github.com/tae/tae/internal/base/ctxio"

// hideEOF is deferred by every exported function that uses the database. A driver's error for a
// lost connection can match io.EOF, which no failure of a public package may.
func hideEOF(err *error) { *err = ctxio.NoEOF(*err) }

// hideEOFExceptFrom returns a hideEOF that spares the error of a callback, which it replaces to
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
			hideEOF(err)
		}
	}
}
