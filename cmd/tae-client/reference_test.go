package main

import (
	"strconv"
	"testing"

	"github.com/tae/tae/internal/cli/exit"
	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/internal/testing/generated"
)

func TestReferencePages(t *testing.T) {
	empty := &config.Client{Timeout: config.Duration(config.DefaultTimeout)}
	codes := generated.Header("Code", "Meaning", "What to do")
	for _, e := range exit.Table {
		codes += generated.Row(strconv.Itoa(e.Code), e.Meaning, e.Remedy)
	}

	generated.Check(t, "commands.md", "tae-client", generated.Commands(root()))
	generated.Check(t, "settings.md", "tae-client", generated.Settings(t, "Client", empty.Settings(0)))
	generated.Check(t, "metrics.md", "tae-client", generated.Metrics(t, "internal/agent"))
	generated.Check(t, "exit-codes.md", "exit codes", codes)
}

func TestJSONFieldsInReference(t *testing.T) {
	generated.CheckFields[statusOutput](t, "tae-client status")
}
