//go:build linux

package main

import (
	"fmt"
	"io"
	"math"
	"slices"
	"strconv"

	"github.com/tae/tae/internal/bench/stats"
)

type row struct {
	name   string
	values [versions][]float64 // one per round
}

type table struct{ rows []*row }

func (t *table) add(v version, name string, value float64) {
	i := slices.IndexFunc(t.rows, func(r *row) bool { return r.name == name })
	if i < 0 {
		i, t.rows = len(t.rows), append(t.rows, &row{name: name})
	}
	t.rows[i].values[v] = append(t.rows[i].values[v], value)
}

func (t *table) print(w io.Writer) {
	fmt.Fprint(w, "| Measurement | Median | Range |\n|---|--:|--:|\n")
	for _, r := range t.rows {
		values, spread := r.values[now], ""
		if len(values) > 1 {
			spread = number(slices.Min(values)) + " to " + number(slices.Max(values))
		}
		fmt.Fprintf(w, "| %s | %s | %s |\n", r.name, number(stats.Median(values)), spread)
	}
}

// printRatios is print for rows that both versions have in every round.
func (t *table) printRatios(w io.Writer) {
	fmt.Fprint(w, "| Measurement | Release | Now | Now ÷ release | Range |\n|---|--:|--:|--:|--:|\n")
	for _, r := range t.rows {
		ratios := r.ratios()
		if len(ratios) == 0 {
			continue // the first round failed
		}
		fmt.Fprintf(w, "| %s | %s | %s | %s | %s to %s |\n", r.name, number(stats.Median(r.values[before])), number(stats.Median(r.values[now])),
			number(stats.Median(ratios)), number(slices.Min(ratios)), number(slices.Max(ratios)))
	}
}

// ratios returns now over before within each round, which cancels a drift of the machine.
func (r *row) ratios() []float64 {
	ratios := make([]float64, min(len(r.values[before]), len(r.values[now])))
	for i := range ratios {
		ratios[i] = r.values[now][i] / r.values[before][i]
	}
	return ratios
}

func number(x float64) string {
	switch {
	case math.IsNaN(x):
		return ""
	case x >= 100:
		return strconv.FormatFloat(x, 'f', 0, 64)
	case x >= 10:
		return strconv.FormatFloat(x, 'f', 1, 64)
	}
	return strconv.FormatFloat(x, 'f', 2, 64)
}
