package plaininput

import (
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/tae/tae/internal/cli/exit"
)

// A Destination is the regular file that an input's object is to become.
type Destination struct {
	Name string
	// Overwrite is the flag, by which the user accepts some risk.
	Overwrite bool
}

// size is 0 if the file cannot be examined. Then there is nothing to lose, or the replacement fails too.
func (d Destination) size() int64 {
	info, err := os.Stat(d.Name)
	if err != nil {
		return 0
	}
	return info.Size()
}

// isProvisional reports whether a script will rename the file once its pipeline has succeeded. Such a
// script must get past what its last failure has left.
func (d Destination) isProvisional() bool {
	return strings.HasSuffix(d.Name, ".new") || strings.HasSuffix(d.Name, ".tmp")
}

// CheckBeforeReading fails if a pipe would replace a file with content, since a producer that fails closes its
// pipe like one that succeeds.
func (in *Input) CheckBeforeReading(d Destination) error {
	if !in.pipe || d.Overwrite || d.isProvisional() || d.size() == 0 {
		return nil
	}
	return exit.With(exit.Input, fmt.Errorf("refusing to replace %[1]s from a pipe, which does not show whether its producer has failed; "+
		"use `--from-command -o %[1]s -- PROGRAM ARGS...`, or write to %[1]s.new and rename that once the whole pipeline has succeeded, "+
		"or accept the risk with --overwrite", d.Name))
}

// CheckAfterReading fails if the input was empty, and its object, which written holds, would
// replace a larger file. Overwrite admits that, but not from a producer, whose script may pass the flag on every night.
func (in *Input) CheckAfterReading(d Destination, written io.Seeker) error {
	produced := in.pipe || in.file == nil
	accepted := d.Overwrite && !produced
	if !in.wasEmpty() || accepted {
		return nil
	}

	objectSize, err := written.Seek(0, io.SeekEnd)
	if err != nil {
		return err
	}
	replacedSize := d.size()
	if replacedSize <= objectSize {
		return nil
	}
	return exit.With(exit.Input, fmt.Errorf("refusing to replace the %d bytes of %s: the input is empty, so its producer has probably failed; "+
		"to store an empty input, remove that file first, or read from %s with --overwrite", replacedSize, d.Name, os.DevNull))
}

func (in *Input) wasEmpty() bool {
	if in.stream != nil {
		return in.stream.empty
	}
	return in.empty
}
