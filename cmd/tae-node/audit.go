package main

import (
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"text/tabwriter"
	"time"
	"unicode"

	"github.com/spf13/cobra"

	"github.com/tae/tae/internal/base/textfile"
	"github.com/tae/tae/internal/cli"
	"github.com/tae/tae/internal/cli/exit"
	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/internal/node/audit"
	"github.com/tae/tae/protocol"
)

func auditCommand() *cobra.Command {
	parent := cli.Group(&cobra.Command{Use: "audit", Short: "Verify, search and ship audit logs"})
	parent.AddCommand(auditVerifyCommand(), auditFindCommand(), auditShipCommand())
	return parent
}

func auditVerifyCommand() *cobra.Command {
	var clusterFile string
	var receiptFiles []string
	var jsonOut bool
	c := &cobra.Command{
		Use:   "verify FILE|DIR...",
		Short: "Verify the hash chain of audit logs and compare the logs of several nodes",
		Long: `Verify the audit logs of one or more nodes. A directory stands for its audit files, or
if it has none, for those below it. Files may be gzipped, and copies may overlap. A warning
says what the logs lack; it is about other nodes only with --cluster or with several logs.
Verify the logs from before and after a restore separately.

Each line contains the hash of the previous one, so an altered, deleted or reordered line
is reported, with exit code 12. The chain alone cannot show that the log was truncated:
compare it with audit_head from an earlier ` + "`tae-node status --json`" + `, or use receipts.

With --cluster, a request that is missing from the log of a node it was addressed to is
reported as a note, since it may never have been delivered. Encryptions that went only to
a spare node, in place of a slow one, are counted in one last note.

With --receipts and --cluster, the logs are checked against the receipts that nodes signed
for clients (tae-client --receipts DIR). This detects truncated and rewritten logs.`,
		Example: "  tae-node audit verify /var/lib/tae/audit\n  tae-node audit verify --cluster cluster.yaml n1/audit n2/audit n3/audit n4/audit\n" +
			"  tae-node audit verify --cluster cluster.yaml --receipts receipts/ n1/audit",
		Args: needAuditFiles,
		RunE: func(c *cobra.Command, args []string) error {
			in, err := audit.ListInputs(args)
			if err != nil {
				return exit.With(exit.Input, err)
			}
			cluster, names, err := loadNodeNames(clusterFile)
			if err != nil {
				return err
			}
			if clusterFile == "" && len(receiptFiles) > 0 {
				return exit.With(exit.Usage, errors.New("--receipts needs --cluster"))
			}
			receipts, err := loadReceipts(receiptFiles, cluster)
			if err != nil {
				return err
			}
			report, err := verifyLogs(in.Files, names, receipts, len(receipts) > 0 || len(args) > 1)
			lacks := in.Warnings()
			if report != nil {
				lacks = append(lacks, report.LacksToVerify(clusterFile != "")...)
			}
			if slices.ContainsFunc(receipts, func(r audit.Receipt) bool { return r.Client == "" }) {
				lacks = append(lacks, clusterFile+" lacks the client of some receipts, so the names in those entries are not checked; "+
					"`tae-node access export --cluster` prints a file with all present clients")
			}
			warnAboutLogs(c, lacks)
			if err != nil {
				return verifyError(err)
			}
			if jsonOut {
				report.Notes = append(report.Notes, lacks...)
				return cli.PrintJSON(c.OutOrStdout(), report)
			}
			w := tabwriter.NewWriter(c.OutOrStdout(), 0, 0, 2, ' ', 0)
			fmt.Fprintln(w, "NODE\tFILES\tLINES\tFROM\tTO\tHEAD")
			for _, r := range report.Records {
				fmt.Fprintf(w, "%s\t%d\t%d to %d\t%s\t%s\t%.16s\n", r.Node, len(r.Files), r.First, r.Last, r.Begin.Format(time.RFC3339), r.End.Format(time.RFC3339), r.Head)
			}
			if err := w.Flush(); err != nil {
				return err
			}
			if len(receipts) > 0 {
				fmt.Fprintf(c.OutOrStdout(), "%d of %d receipts are from these nodes and match their logs\n", report.Receipts.Agree, len(receipts))
				if n := report.Receipts.Older; n > 0 {
					fmt.Fprintf(cli.Notes(c), "note: %d receipts predate these files and were not checked\n", n)
				}
				if n := report.Receipts.Other; n > 0 {
					fmt.Fprintf(cli.Notes(c), "note: %d receipts are from nodes whose audit log was not given\n", n)
				}
			}
			for _, r := range report.Records {
				if r.Expired > 0 && r.First > 1 {
					fmt.Fprintf(cli.Notes(c), "note: retention on %s removed the lines up to %d\n", r.Node, r.Expired)
				}
				for _, name := range r.Remnants {
					fmt.Fprintf(cli.Notes(c), "note: %q verifies by itself; retention removed the lines that link it to the log\n", name)
				}
			}
			for _, name := range in.Damaged {
				fmt.Fprintf(cli.Notes(c), "note: %q was set aside after a power cut, and is not part of the chain\n", name)
			}
			for _, note := range report.Notes {
				fmt.Fprintln(cli.Notes(c), "note:", note)
			}
			return nil
		},
	}
	c.Flags().StringVar(&clusterFile, "cluster", "", "cluster.yaml, to compare the logs of several nodes")
	c.Flags().StringSliceVar(&receiptFiles, "receipts", nil, "receipt files, or directories of them")
	c.Flags().BoolVar(&jsonOut, "json", false, "print one JSON object")
	return c
}

var needAuditFiles = cli.ArgsBetween(1, math.MaxInt, "audit files or their directory")

// verifyLogs needs a temporary file only if there may be something to compare.
func verifyLogs(files []string, names map[int]string, receipts []audit.Receipt, compare bool) (*audit.Report, error) {
	if !compare {
		report, err := audit.Survey(files, audit.Query{}, names)
		if err != nil {
			return nil, err
		}
		if err := report.Err(); err != nil || len(report.Records) == 1 {
			return report, err
		}
	}
	return audit.Verify(files, names, receipts...)
}

// verifyError tells a log that could not be read from one that does not verify.
func verifyError(err error) error {
	if unread := new(fs.PathError); errors.As(err, &unread) {
		return exit.With(exit.Input, err)
	}
	return exit.With(exit.Authentication, err)
}

// loadNodeNames returns a cluster file, and its nodes' names by index. Without a file both are empty.
func loadNodeNames(file string) (cluster *config.Cluster, names map[int]string, err error) {
	if file == "" {
		return new(config.Cluster), nil, nil
	}
	if cluster, err = config.LoadCluster(file); err != nil {
		return nil, nil, err
	}
	names = map[int]string{}
	for _, m := range cluster.Members {
		names[m.Index] = m.Name
	}
	return cluster, names, nil
}

// warnAboutLogs replaces control characters, since a log may come from a compromised node.
func warnAboutLogs(c *cobra.Command, texts []string) {
	for _, text := range texts {
		printWarning(c, strings.Map(func(r rune) rune {
			if unicode.IsControl(r) {
				return unicode.ReplacementChar
			}
			return r
		}, text))
	}
}

// loadReceipts reads receipts and verifies their signatures. In a directory it reads the
// files that have names of receipts of tae-client.
func loadReceipts(names []string, cluster *config.Cluster) (list []audit.Receipt, err error) {
	for _, name := range names {
		files := []string{name}
		if info, err := os.Stat(name); err == nil && info.IsDir() {
			if files, err = filepath.Glob(filepath.Join(name, "*.receipt")); err != nil {
				return nil, exit.With(exit.Input, err)
			}
		}
		for _, file := range files {
			r, err := loadReceipt(file, cluster)
			if err != nil {
				return nil, err
			}
			list = append(list, *r)
		}
	}
	return list, nil
}

// maxReceiptBytes is more than twice the size of the largest receipt.
const maxReceiptBytes = 64 << 10

func loadReceipt(file string, cluster *config.Cluster) (*audit.Receipt, error) {
	b, err := textfile.ReadFileExact(file, maxReceiptBytes)
	if err != nil {
		return nil, exit.With(exit.Input, err)
	}
	r, err := protocol.ParseReceipt(b)
	if err != nil {
		return nil, exit.With(exit.Input, fmt.Errorf("%s: %w", file, err))
	}
	at := slices.IndexFunc(cluster.Members, func(m config.Member) bool { return m.Key == config.PublicKey(r.Node) })
	if at < 0 {
		return nil, exit.With(exit.Authentication, fmt.Errorf("%s: key %v does not belong to a node of this cluster", file, config.PublicKey(r.Node)))
	}
	if err := r.Verify(); err != nil {
		return nil, exit.With(exit.Authentication, fmt.Errorf("%s: %w", file, err))
	}
	out := &audit.Receipt{Source: file, Node: cluster.Members[at].Name, Head: r.Head, Hash: hex.EncodeToString(r.HeadHash[:])}
	out.Client = cluster.ClientNames()[r.Client]
	for _, q := range r.Requests {
		if q.Line > 0 {
			out.Requests = append(out.Requests, audit.ReceiptLine{Number: q.Line, Request: hex.EncodeToString(q.Request[:])})
		}
	}
	return out, nil
}
