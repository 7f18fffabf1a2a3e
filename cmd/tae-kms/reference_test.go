package main

import (
	"testing"

	"github.com/tae/tae/internal/testing/generated"
)

func TestReferencePages(t *testing.T) {
	generated.Check(t, "commands.md", "tae-kms", generated.Commands(root()))
}
