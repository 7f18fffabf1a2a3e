package filestore_test

import "github.com/tae/tae/internal/testing/rotatetest"

// The helpers that the tests of client, rotator and filestore share.
var (
	mustRotate = rotatetest.MustRotate
	rotateAll  = rotatetest.RotateAll
	states     = rotatetest.States
	write      = rotatetest.WriteFile
)
