package main

import (
	"errors"
	"fmt"

	"github.com/tae/tae/internal/base/bulk"
	"github.com/tae/tae/internal/cli"
	"github.com/tae/tae/internal/cli/exit"
	"github.com/tae/tae/internal/cli/operator"
)

// acceptExposed is `keyset accept --exposed-to`.
func acceptExposed(s *selection) error {
	from := s.c.Flag("from").Value.String()
	if from == "" || statedTerms(s.c).Stated() {
		return exit.With(exit.Usage, errors.New("--exposed-to requires --from with the proposer that `tae-node cluster exposure` names, and takes neither --threshold nor --members, which a new epoch keeps"))
	}
	e, err := operator.AskExposureToRenew(s.c.Context(), s.dir, s.c.Flag(exposedTo).Value.String(), s.pattern)
	if err != nil {
		return err
	}
	timeout, _ := s.c.Flags().GetDuration("timeout")
	progress := bulk.Progress(cli.Notes(s.c), "finished")
	renewal := operator.Renewal{Dir: s.dir, Exposure: e, Proposer: from, Timeout: timeout}
	renewal.OnWait = func(changes []bulk.Note, done int) {
		for _, line := range bulk.Group(changes, seeKeysetList) {
			fmt.Fprintln(cli.Notes(s.c), line)
		}
		progress(done, len(e.Keysets))
	}
	outcomes, err := renewal.Run(s.c.Context())
	if err != nil {
		return err
	}
	s.warnOfMissedDeletions(renewal.Deleted)
	return s.report(outcomes)
}
