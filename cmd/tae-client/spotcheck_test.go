package main

import (
	"bytes"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tae/tae/internal/cli/doctor"
	"github.com/tae/tae/internal/cli/exit"
	"github.com/tae/tae/internal/testing/faultycluster"
)

// runWith runs a command, and returns its exit code and all that it printed or logged.
func runWith(t *testing.T, c *faultycluster.Cluster, args ...string) (code int, output string) {
	t.Helper()
	var printed, logged bytes.Buffer
	defer slog.SetDefault(slog.Default())
	slog.SetDefault(slog.New(slog.NewTextHandler(&logged, nil)))
	command := root()
	command.SilenceErrors, command.SilenceUsage = true, true
	command.SetOut(&printed)
	command.SetErr(&printed)
	command.SetArgs(append([]string{"--config", c.Config}, args...))
	err := command.ExecuteContext(t.Context())
	if err != nil {
		printed.WriteString(err.Error())
	}
	return exit.Code(err), printed.String() + logged.String()
}

func TestCommandsWithFaultyNode(t *testing.T) {
	c := faultycluster.Start(t)
	dir := t.TempDir()
	lines := filepath.Join(dir, "lines")
	if err := os.WriteFile(lines, []byte(strings.Repeat(`{"plaintext":"aGk="}`+"\n", 20)), 0o600); err != nil {
		t.Fatal(err)
	}
	want := func(code int, text string, args ...string) {
		t.Helper()
		got, output := runWith(t, c, args...)
		if got != code || !strings.Contains(output, text) {
			t.Errorf("%v: got exit code %d, want %d and %q in:\n%s", args, got, code, text, output)
		}
	}
	object := filepath.Join(dir, "object")
	want(exit.OK, "", "datakey", "--wrapped-only", "-o", object)
	want(exit.OK, "", "batch", "encrypt", "-o", filepath.Join(dir, "good"), lines)

	c.Faulty.Store(2)
	want(exit.Dispute, "a spot check of keyset default failed", "batch", "encrypt", "-o", filepath.Join(dir, "spoiled"), lines)
	// Exit code 20 would say that only the last line has failed.
	mixed := filepath.Join(dir, "mixed")
	if err := os.WriteFile(mixed, []byte(strings.Repeat(`{"plaintext":"aGk="}`+"\n", 20)+"{}\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	want(exit.Dispute, "a spot check of keyset default failed", "batch", "encrypt", "-o", filepath.Join(dir, "partial"), mixed)
	// A wrong associated data makes the client ask all nodes, whichever it chose first.
	for _, text := range []string{"nodes gave different values", "a faulty node may have spoiled this object"} {
		want(exit.Dispute, text, "decrypt", "--aad", "other", "-o", filepath.Join(dir, "plain"), object)
	}

	c.Configure(t, "encryption_checks: full\n")
	want(exit.Dispute, "Do not just stop a node", "encrypt", "-o", filepath.Join(dir, "never"), lines)
	want(exit.Dispute, "nodes gave different values", "datakey", "--wrapped-only", "-o", filepath.Join(dir, "datakey"))
	c.Configure(t, "encryption_checks: warn\n")
	want(exit.OK, "nodes gave different values", "batch", "encrypt", "-o", filepath.Join(dir, "warned"), lines)
	c.Configure(t, "encryption_checks: off\n")
	want(exit.Config, "encryption_checks: must be auto, spot, full, warn or none", "status")
}

func TestDoctorSpotCheck(t *testing.T) {
	c := faultycluster.Start(t)
	want := func(level, text string) {
		t.Helper()
		var out strings.Builder
		if err := doctor.Client(t.Context(), c.Config, "").Print(&out); err != nil {
			t.Fatal(err)
		}
		if line := level + "  spot check default: " + text; !strings.Contains(out.String(), line) {
			t.Errorf("want %q in:\n%s", line, out.String())
		}
	}
	want("ok  ", "the members agree")
	c.Faulty.Store(2)
	want("fail", "nodes disagree")
	c.Limited.Store(true)
	want("ok  ", "skipped: under its daily limit")
}
