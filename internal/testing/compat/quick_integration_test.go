//go:build system && integration

package compat

import "github.com/tae/tae/internal/testing/testtier"

// Each release takes a server of its own here, which would be a sixth of a quick run of CI.
func init() { opensOnlyEnds = testtier.SkipsCostly() }
