package volumecmd

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

func TestFileWatcherWarnsOnce(t *testing.T) {
	for name, test := range map[string]struct {
		detached []bool // at each check; the last is that of the stop
		want     []error
	}{
		"never":           {[]bool{false, false, false}, nil},
		"until the stop":  {[]bool{false, true, true, true}, []error{errDetached}},
		"twice":           {[]bool{true, false, true, true}, []error{errDetached, errDetached}},
		"before the stop": {[]bool{false, true}, []error{errStoppedDetached}},
	} {
		synctest.Test(t, func(t *testing.T) {
			var warnings []error
			checks := 0
			w := &fileWatcher{
				detached: func() bool {
					checks++
					return test.detached[checks-1]
				},
				warn: func(err error) { warnings = append(warnings, err) },
			}
			served := time.Duration(len(test.detached))*fileCheckPeriod - time.Second
			ctx, cancel := context.WithTimeout(t.Context(), served)
			defer cancel()

			w.run(ctx)
			w.finish()
			if !slices.Equal(warnings, test.want) {
				t.Errorf("%s: got %v, want %v", name, warnings, test.want)
			}
		})
	}
}
