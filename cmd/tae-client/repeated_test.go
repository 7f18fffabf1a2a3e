package main

import (
	"testing"

	"github.com/tae/tae/internal/testing/flagtest"
)

func TestRepeatedFlags(t *testing.T) { flagtest.Repeat(t, root, subjects...) }
