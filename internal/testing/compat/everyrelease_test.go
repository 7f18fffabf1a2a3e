//go:build system

package compat

func init() { oldestOpened = releases[0] }
