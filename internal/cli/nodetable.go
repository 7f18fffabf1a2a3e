package cli

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"
)

// A NodeRow is one line of a table of nodes.
type NodeRow struct {
	Name  string
	Up    bool
	Cells []string // those after the second column; shown only if Up
	Error string   // why the node is not up, if that is known
}

// PrintNodes prints a table whose first column names a node, and whose second begins with yes or
// no. The errors follow the table, because each can be wider than a terminal.
func PrintNodes(out io.Writer, header []string, rows []NodeRow) error {
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, strings.Join(header, "\t"))
	var below strings.Builder
	for _, row := range rows {
		state, cells := "yes", row.Cells
		if !row.Up {
			state, cells = "no", slices.Repeat([]string{"-"}, len(header)-2)
		}
		if !row.Up && row.Error != "" {
			state = "no: see below"
			fmt.Fprintf(&below, "%s: %s\n", row.Name, strings.TrimPrefix(row.Error, "node "+row.Name+" "))
		}
		fmt.Fprintf(w, "%s\t%s\t%s\n", row.Name, state, strings.Join(cells, "\t"))
	}
	if err := w.Flush(); err != nil || below.Len() == 0 {
		return err
	}
	_, err := fmt.Fprint(out, "\n", below.String())
	return err
}
