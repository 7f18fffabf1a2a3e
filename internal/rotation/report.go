package rotation

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/tae/tae/client"
)

// A Report has the findings of a pass. In a check, Moved counts the objects left behind.
type Report struct {
	Tally
	Epochs     map[KeysetEpoch]int // objects by the epoch that they were found in
	NotCovered []string            // see Pass.NotCovered

	complete bool
}

// A KeysetEpoch is an epoch of the keyset with this ID.
type KeysetEpoch struct {
	Keyset string
	Epoch  int
}

func newReport() *Report {
	return &Report{Tally: Tally{Skipped: map[string]int{}, Others: map[string]int{}}, Epochs: map[KeysetEpoch]int{}}
}

// permanent are the errors of an object that another attempt would repeat.
var permanent = []error{client.ErrNotObject, client.ErrUnknownKeyset, client.ErrEpoch, client.ErrTooLarge, client.ErrFewNodes}

func (r *Report) fail(x client.Rotated) {
	r.Failed++
	r.nameFailure(Printable(x.Name), DescribeFailure(x))
	r.Retry = r.Retry || !slices.ContainsFunc(permanent, func(err error) bool { return errors.Is(x.Err, err) })
}

// DescribeFailure returns the state and the error of a result.
func DescribeFailure(x client.Rotated) string {
	if quorum, ok := errors.AsType[*client.QuorumError](x.Err); ok && errors.Is(quorum, client.ErrDenied) {
		x.Err = client.ErrDenied // it ends the run, whose error has the details
	}
	if x.State == client.RotateOther { // the summary names the keyset
		return string(x.State)
	}
	return fmt.Sprintf("%s: %v", x.State, x.Err)
}

// Printable quotes a name that could otherwise forge a line or drive the terminal.
func Printable(name string) string {
	if strings.ContainsFunc(name, func(c rune) bool { return !strconv.IsGraphic(c) }) {
		return strconv.Quote(name)
	}
	return name
}
