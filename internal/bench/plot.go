package bench

import (
	"encoding/xml"
	"fmt"
	"io"
	"math"
	"slices"
	"strings"
)

// plotStyle follows the reader's colour scheme.
const plotStyle = `<style>
text { font: 12px sans-serif; fill: #333 } .title { font-weight: bold }
.grid { stroke: #ddd; fill: none } .line { fill: none; stroke-width: 2 }
.c0 { stroke: #1b6fb5 } .c1 { stroke: #b8580c } .c2 { stroke: #3a7d34 }
.c3 { stroke: #7a3f9d } .c4 { stroke: #a31f34 } .c5 { stroke: #66701a }
text.c0 { fill: #1b6fb5; stroke: none } text.c1 { fill: #b8580c; stroke: none } text.c2 { fill: #3a7d34; stroke: none }
text.c3 { fill: #7a3f9d; stroke: none } text.c4 { fill: #a31f34; stroke: none } text.c5 { fill: #66701a; stroke: none }
@media (prefers-color-scheme: dark) { text { fill: #ccc } .grid { stroke: #3a3a3a } }
</style>
`

// A series is one curve of a chart, in the order of x.
type series struct {
	name string
	x, y []float64
}

// A Chart is one diagram.
type Chart struct {
	Title, XLabel, YLabel string
	Linear                bool // the axes start at zero; otherwise they are logarithmic, and all coordinates positive
	series                []series
}

// Add puts a point on the curve of the given name.
func (p *Chart) Add(name string, x, y float64) {
	i := slices.IndexFunc(p.series, func(s series) bool { return s.name == name })
	if i < 0 {
		i = len(p.series)
		p.series = append(p.series, series{name: name})
	}
	s := &p.series[i]
	at, _ := slices.BinarySearch(s.x, x)
	s.x, s.y = slices.Insert(s.x, at, x), slices.Insert(s.y, at, y)
}

// Plot writes the sweep as one SVG: rate and bytes against n, and cost against the batch.
func (s *Sweep) Plot(w io.Writer) error {
	rate := Chart{Title: "Encryption: rate", XLabel: "nodes", YLabel: "messages a second"}
	bytes := Chart{Title: "Encryption: bytes on the wire", XLabel: "nodes", YLabel: "bytes a message, both ways"}
	cost := Chart{Title: "Encryption: CPU of all processes", XLabel: "messages in a batch", YLabel: "microseconds a message"}
	for _, p := range s.ByNodes {
		name := p.Suite + ", " + p.Curve
		rate.Add(name, float64(p.N), p.Rate)
		bytes.Add(name, float64(p.N), p.Bytes)
	}
	for _, p := range s.ByBatch {
		cost.Add(p.Suite, float64(p.Batch), p.CPU)
	}
	return PlotCharts(w, rate, bytes, cost)
}

const (
	panelWidth, panelHeight = 560, 320
	panelLeft, panelRight   = 80, 120
	panelTop, panelBottom   = 40, 50
	plotWidth               = panelWidth - panelLeft - panelRight
	plotHeight              = panelHeight - panelTop - panelBottom
	lineHeight              = 14
)

// PlotCharts writes the charts as one SVG.
func PlotCharts(w io.Writer, charts ...Chart) error {
	var b strings.Builder
	fmt.Fprintf(&b, `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 %d %d" role="img" aria-label="Benchmark">`+"\n", panelWidth, panelHeight*len(charts))
	b.WriteString(plotStyle)
	for i := range charts {
		fmt.Fprintf(&b, `<g transform="translate(0 %d)">`+"\n", i*panelHeight)
		charts[i].draw(&b)
		b.WriteString("</g>\n")
	}
	b.WriteString("</svg>\n")
	_, err := io.WriteString(w, b.String())
	return err
}

// A scale maps values to places from 0 to 1.
type scale interface {
	at(v float64) float64
	ticks() []float64
}

// linearAxis runs from zero to a whole number of steps.
type linearAxis struct{ step, high float64 }

// linearAxisOf returns an axis of at most eight steps of 1, 2 or 5 times a power of ten.
func linearAxisOf(values []float64) linearAxis {
	high := max(slices.Max(values), 1)
	step := axis{math.Log10(high / 8), math.Log10(high)}.ticks()[0]
	return linearAxis{step, math.Ceil(high/step) * step}
}

func (a linearAxis) at(v float64) float64 { return v / a.high }

func (a linearAxis) ticks() (list []float64) {
	for i := range int(math.Round(a.high/a.step)) + 1 {
		list = append(list, float64(i)*a.step)
	}
	return list
}

// axis maps values to places by their logarithm.
type axis struct{ low, high float64 }

func axisOf(values []float64) axis {
	a := axis{math.Log10(slices.Min(values)), math.Log10(slices.Max(values))}
	if a.high-a.low < 0.1 {
		a.low, a.high = a.low-0.05, a.high+0.05
	}
	return a
}

func (a axis) at(v float64) float64 { return (math.Log10(v) - a.low) / (a.high - a.low) }

// ticks are 1, 2 and 5 times powers of ten within the axis.
func (a axis) ticks() (list []float64) {
	for e := math.Floor(a.low); e <= a.high; e++ {
		for _, m := range []float64{1, 2, 5} {
			if v := m * math.Pow(10, e); a.at(v) >= -0.001 && a.at(v) <= 1.001 {
				list = append(list, v)
			}
		}
	}
	return list
}

func (p *Chart) draw(b *strings.Builder) {
	var xs, ys []float64
	for _, s := range p.series {
		xs, ys = append(xs, s.x...), append(ys, s.y...)
	}
	if len(xs) == 0 {
		return
	}
	var ax, ay scale = axisOf(xs), axisOf(ys)
	if p.Linear {
		ax, ay = linearAxisOf(xs), linearAxisOf(ys)
	}
	x := func(v float64) float64 { return panelLeft + ax.at(v)*plotWidth }
	y := func(v float64) float64 { return panelTop + (1-ay.at(v))*plotHeight }
	text(b, "title", panelLeft, 20, "start", p.Title)
	text(b, "", panelLeft+plotWidth/2, panelHeight-12, "middle", p.XLabel)
	text(b, "", panelLeft, panelTop-6, "start", p.YLabel)
	for _, v := range ay.ticks() {
		fmt.Fprintf(b, `<line class="grid" x1="%d" x2="%d" y1="%.1f" y2="%.1f"/>`+"\n", panelLeft, panelLeft+plotWidth, y(v), y(v))
		text(b, "", panelLeft-8, y(v)+4, "end", fmt.Sprint(v))
	}
	slices.Sort(xs)
	for _, v := range slices.Compact(xs) {
		text(b, "", x(v), panelTop+plotHeight+18, "middle", fmt.Sprint(v))
	}
	var labels []float64
	for i, s := range p.series {
		class := fmt.Sprintf("c%d", i%6)
		fmt.Fprintf(b, `<polyline class="line %s" points="`, class)
		for k := range s.x {
			fmt.Fprintf(b, "%.1f,%.1f ", x(s.x[k]), y(s.y[k]))
		}
		b.WriteString("\"/>\n")
		last := len(s.x) - 1
		at := y(s.y[last]) + 4
		for slices.ContainsFunc(labels, func(taken float64) bool { return math.Abs(taken-at) < lineHeight }) {
			at++ // curves that end close together
		}
		labels = append(labels, at)
		text(b, class, x(s.x[last])+6, at, "start", s.name)
	}
}

func text(b *strings.Builder, class string, x, y float64, anchor, s string) {
	fmt.Fprintf(b, `<text class="%s" x="%.1f" y="%.1f" text-anchor="%s">`, class, x, y, anchor)
	_ = xml.EscapeText(b, []byte(s)) // a strings.Builder never fails
	b.WriteString("</text>\n")
}
