package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/cli"
	"github.com/tae/tae/internal/exit"
)

// rotateReport prints the results of a rotation and counts them.
type rotateReport struct {
	cmd          *cobra.Command
	run          *rotateRun
	mixed, terse bool                 // see rotateTarget
	onFailure    func(client.Rotated) // optional

	moved, current, failed int
	kept                   int            // objects whose old file was kept
	atRisk                 int            // skipped items that may hold old objects
	skipped                map[string]int // by reason
	others                 map[string]int // objects of other keysets, by ID
	epochs                 map[keysetEpoch]int
	names                  map[string]string // of keysets, by ID
}

type keysetEpoch struct {
	keyset string
	epoch  int
}

func newRotateReport(c *cobra.Command, run *rotateRun, mixed bool) *rotateReport {
	return &rotateReport{cmd: c, run: run, mixed: mixed,
		skipped: map[string]int{}, others: map[string]int{}, epochs: map[keysetEpoch]int{}, names: map[string]string{}}
}

type rotateLine struct {
	Name      string      `json:"name"`
	Part      int         `json:"part,omitempty"`
	State     string      `json:"state"`
	From      int         `json:"from,omitempty"`
	To        int         `json:"to,omitempty"`
	Unchecked bool        `json:"unchecked,omitempty"`
	Kept      string      `json:"kept,omitempty"`
	Error     *batchError `json:"error,omitempty"`
	Keyset    string      `json:"keyset_id,omitempty"`
}

func (r *rotateReport) total() int { return r.moved + r.current + r.failed }

// add counts and prints one result.
func (r *rotateReport) add(x client.Rotated) (err error) {
	notable := r.count(x)
	switch out := r.cmd.OutOrStdout(); {
	case r.run.json && (notable || !r.run.check):
		line := rotateLine{Name: x.Name, Part: x.Part, State: string(x.State), From: x.From, To: x.To, Unchecked: x.Unchecked, Kept: x.Kept, Keyset: x.Keyset}
		if x.Err != nil {
			line.Error = itemError(x.Err)
		}
		err = json.NewEncoder(out).Encode(line)
	case notable && r.terse && x.Err == nil && r.moved > maxListed:
		if r.moved == maxListed+1 {
			fmt.Fprintln(cli.Notes(r.cmd), "more rows are not listed; --json lists all")
		}
	case notable && x.Part > 0:
		_, err = fmt.Fprintf(out, "%s, object %d: %s\n", printableName(x.Name), x.Part, r.describe(x))
	case notable:
		_, err = fmt.Fprintf(out, "%s: %s\n", printableName(x.Name), r.describe(x))
	}
	return err
}

// count counts a result, and reports whether it deserves a line.
func (r *rotateReport) count(x client.Rotated) bool {
	if x.Keyset != "" {
		r.epochs[keysetEpoch{x.Keyset, x.Epoch}]++
	}
	if x.Kept != "" {
		r.kept++
	}
	if x.State == client.RotateOther {
		r.others[x.Keyset]++
	}
	why, skipped := errors.AsType[*client.SkipError](x.Err)
	switch {
	case x.State == client.RotateCurrent:
		r.current++
	case x.Err == nil:
		r.moved++
		return true
	case skipped && (r.mixed || why.Expected):
		r.skip(x.Name, why)
	case x.State == client.RotateOther && (r.mixed || r.run.check):
	default:
		r.failed++
		if r.onFailure != nil {
			r.onFailure(x)
		}
		return true
	}
	return false
}

// maxListed is how many items of one kind are named where the output is abridged.
const maxListed = 10

// skip counts an item that was not rotated, and warns if it may hold old objects.
func (r *rotateReport) skip(name string, why *client.SkipError) {
	r.skipped[why.Reason]++
	if !why.AtRisk {
		return
	}
	r.atRisk++
	if r.skipped[why.Reason] <= maxListed || r.run.check {
		cli.Warnf(r.cmd.ErrOrStderr(), "%s: %s", printableName(name), why.Reason)
	}
}

func (r *rotateReport) describe(x client.Rotated) string {
	if quorum, ok := errors.AsType[*client.QuorumError](x.Err); ok && errors.Is(quorum, client.ErrDenied) {
		x.Err = client.ErrDenied // it ends the run, whose error has the details
	}
	done := fmt.Sprintf("%s, epoch %d to %d", x.State, x.From, x.To)
	switch {
	case x.State == client.RotateOther: // the summary names it
		return string(x.State)
	case r.run.reencrypt && errors.Is(x.Err, client.ErrAuthentication):
		return fmt.Sprintf("%s: %v; check --aad", x.State, x.Err)
	case x.Err != nil:
		return fmt.Sprintf("%s: %v", x.State, x.Err)
	case r.run.check:
		return fmt.Sprintf("left behind in epoch %d", x.From)
	case x.Kept != "":
		return fmt.Sprintf("%s; only %d responses were compared, the old file is kept as %s", done, x.Responses, printableName(x.Kept))
	case x.Unchecked && r.run.options.NoVerify:
		return done + "; not checked against Byzantine nodes"
	case x.Unchecked:
		return fmt.Sprintf("%s; %d responses were compared", done, x.Responses)
	}
	return done
}

// printableName quotes a name that could otherwise forge a line or drive the terminal.
func printableName(name string) string {
	if strings.ContainsFunc(name, func(c rune) bool { return !strconv.IsGraphic(c) }) {
		return strconv.Quote(name)
	}
	return name
}

// verdict returns the command's error after a run that reached the end of the store.
func (r *rotateReport) verdict() error {
	switch {
	case r.run.check:
		return r.checkVerdict()
	case r.failed > 0:
		return exit.With(exit.Partial, fmt.Errorf("%d of %d objects failed; see their lines", r.failed, r.total()))
	}
	return nil
}
