package bench

import (
	"encoding/xml"
	"errors"
	"io"
	"strings"
	"testing"
)

// The plot is well-formed and has a curve for each suite and threshold, and points in the
// order of x whatever order they were measured in.
func TestPlot(t *testing.T) {
	s := &Sweep{ByNodes: []NodesPoint{
		{"tae1", "t = 2", 12, 2, 50_000, 900}, {"tae1", "t = 2", 3, 2, 200_000, 182},
		{"tae1", "t = n-1", 3, 2, 200_000, 182}, {"tae<3>", "t = 2", 3, 2, 4000, 135}},
		ByBatch: []BatchPoint{{"tae1", 1, 300}, {"tae1", 128, 6}}}
	var b strings.Builder
	if err := s.Plot(&b); err != nil {
		t.Fatal(err)
	}
	lines := 0
	for d := xml.NewDecoder(strings.NewReader(b.String())); ; {
		tok, err := d.Token()
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			t.Fatal(err)
		}
		if e, ok := tok.(xml.StartElement); ok && e.Name.Local == "polyline" {
			lines++
		}
	}
	if lines != 3+3+1 {
		t.Errorf("%d curves, want 7", lines)
	}
	var p Chart
	for _, x := range []float64{5, 3, 4} {
		p.Add("a", x, 10*x)
	}
	for i, x := range []float64{3, 4, 5} {
		if p.series[0].x[i] != x || p.series[0].y[i] != 10*x {
			t.Errorf("the points are %v, %v", p.series[0].x, p.series[0].y)
		}
	}
	if ticks := (axis{0, 2}).ticks(); len(ticks) != 7 {
		t.Errorf("ticks from 1 to 100: %v", ticks)
	}
}

// Zero rotations have no place on a logarithmic axis.
func TestPlotWithLinearAxes(t *testing.T) {
	var b strings.Builder
	chart := Chart{Linear: true}
	chart.Add("a", 60, 300)
	chart.Add("a", 0, 1150)
	if err := PlotCharts(&b, chart); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{`points="80.0,49.6 440.0,212.5 "`, ">0</text>", ">1200</text>"} {
		if !strings.Contains(b.String(), want) {
			t.Errorf("no %s in\n%s", want, &b)
		}
	}
}

func TestStat(t *testing.T) {
	if s := statOf([]float64{5, 1, 2}); s != (Stat{2, 1, 5}) {
		t.Errorf("%+v", s)
	}
	if s := statOf([]float64{4, 1, 2, 3}); s != (Stat{2.5, 1, 4}) {
		t.Errorf("%+v", s)
	}
}
