//go:build !unix

package app

import (
	"context"
	"os"
)

func noticeSignals(context.Context) {}

func hungUp(*os.File) bool { return false }
