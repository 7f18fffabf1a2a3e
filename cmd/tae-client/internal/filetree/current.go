package filetree

import (
	"io/fs"
	"strings"

	"github.com/tae/tae/internal/base/atomicfile"
)

// An inputMatch says how an input compares with the one from which its output was made.
type inputMatch int

const (
	unrecorded   inputMatch = iota
	otherContent            // another size or modification time
	otherStatus             // only another time of change or inode, as after chmod or a restore
	sameInput
)

// A finding is what is known of an existing output.
type finding struct {
	input        inputMatch
	inputIsNewer bool   // than the output
	difference   string // a known one between the object and the job's options
	closedEpoch  bool   // the object no longer decrypts
	inDoubt      bool   // it is not known to be what the job would write, even from the same input
}

// A verdict is what becomes of an existing output under --skip-existing or --overwrite.
type verdict int

const (
	keep verdict = iota
	keepWithWarning
	replace
	refuseDifferent
	refuseClosed
	refuseOutdated
)

// judge implements the table in docs/spec/outputs.md. --overwrite replaces an output in doubt, which costs
// only time, whereas --skip-existing fails only for what is known.
func (f finding) judge(overwrite bool) verdict {
	current := f.input == sameInput && f.difference == "" && !f.closedEpoch && !f.inDoubt
	switch {
	case current:
		return keep
	case overwrite:
		return replace
	case f.difference != "":
		return refuseDifferent
	case f.closedEpoch:
		return refuseClosed
	case f.input == sameInput:
		return keep
	case f.input == otherContent || f.inputIsNewer:
		return refuseOutdated
	case f.input == otherStatus:
		return keepWithWarning
	}
	return keep
}

// matchInput compares the recorded stamp of an input, which may be empty, with its present one.
func matchInput(recorded, present string, otherInode bool) inputMatch {
	switch {
	case recorded == "":
		return unrecorded
	case withoutChangeTime(recorded) != withoutChangeTime(present):
		return otherContent
	case recorded != present || otherInode:
		return otherStatus
	}
	return sameInput
}

// examine reads what an existing output and its attributes show.
func (j *Job) examine(e entry, p plan, output fs.FileInfo) (f finding) {
	stamp := readStamp(e.out)
	made, hasOrigin := parseOrigin(readAttribute(e.out, originAttribute))

	recorded, applies := strings.CutSuffix(stamp, j.stampSuffix(output))
	if applies {
		f.input = matchInput(recorded, p.stamp, hasOrigin && made.inode != p.inode)
	}
	if f.input != sameInput {
		f.inputIsNewer = changedAfter(e.in, p.input, output.ModTime())
	}

	meetsTerms := true
	if j.Terms != nil {
		h := readHeader(e.out)
		f.difference, meetsTerms = j.Terms.compare(h, made, j.Terms.origin(p.inode, stamp, p.aad))

		closed, err := j.Terms.isClosed(h)
		f.closedEpoch = closed
		meetsTerms = meetsTerms && err == nil
	}
	// No single command could decrypt a tree with objects that are bound to their names, and others.
	boundOtherwise := !j.Decrypt && stamp != "" && strings.HasSuffix(stamp, namedSuffix) != j.BindsNames
	if boundOtherwise {
		f.difference = "the other setting of --aad-from-name"
	}

	rewritten := atomicfile.ChangedSinceFinished(e.out, output) // as by cp, which leaves the attributes in place
	f.inDoubt = !hasOrigin || !meetsTerms || rewritten
	return f
}
