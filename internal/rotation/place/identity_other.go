//go:build !linux

package place

import "errors"

func identify(string) (string, error) { return "", errors.ErrUnsupported }

func mountPoints() ([]string, error) { return nil, errors.ErrUnsupported }
