//go:build !unix

package config

import (
	"errors"
	"os"
)

// On this system the file mode does not tell who may access a file.
func checkMode(string, os.FileInfo) error  { return nil }
func checkOwner(string, os.FileInfo) error { return nil }

func checkProvidedMode(string, os.FileInfo) error { return nil }

func readDescriptor(string) ([]byte, error) {
	return nil, errors.New("fd_env is not supported on this system")
}
