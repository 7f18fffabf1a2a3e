//go:build !unix

package main

import (
	"context"
	"os"
)

func noticeSignals(context.Context) {}

func hungUp(*os.File) bool { return false }
