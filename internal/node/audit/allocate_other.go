//go:build !linux

package audit

import (
	"errors"
	"os"
)

func allocate(*os.File, int64, int64) error { return errors.ErrUnsupported }

func allocationEndsCompression(string) (bool, error) { return false, nil }
