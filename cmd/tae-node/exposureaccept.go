package main

import (
	"errors"
	"fmt"

	"github.com/tae/tae/internal/cli"
	"github.com/tae/tae/internal/cli/exit"
	"github.com/tae/tae/internal/cli/operator"
)

// acceptExposed is `keyset accept --exposed-to`.
func acceptExposed(s *selection) error {
	from := s.c.Flag("from").Value.String()
	if from == "" || statedTerms(s.c).Stated() {
		return exit.With(exit.Usage, errors.New("--exposed-to requires --from with the new node's name, and takes neither --threshold nor --members, which a new epoch keeps"))
	}
	e, err := s.exposure()
	if err != nil {
		return err
	}
	timeout, _ := s.c.Flags().GetDuration("timeout")
	renewal := operator.Renewal{Dir: s.dir, Exposure: e, Proposer: from, Timeout: timeout}
	renewal.OnWait = func(keyset, reason string) { fmt.Fprintf(cli.Notes(s.c), "%s: %s\n", keyset, reason) }
	outcomes, err := renewal.Run(s.c.Context())
	if err != nil {
		return err
	}
	return s.report(outcomes)
}
