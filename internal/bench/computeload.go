package bench

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"

	"github.com/tae/tae/client"
	"github.com/tae/tae/compute"
	"github.com/tae/tae/dprf"
	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/internal/compute/he"
	"github.com/tae/tae/internal/compute/plan"
	"github.com/tae/tae/internal/secret"
)

// A computeSpec is a formula, and the same in plain integers.
type computeSpec struct {
	tables  [][]string // columns
	formula string
	parts   int
	want    func(output int, row []int64) int64
}

var payrollSpec = computeSpec{
	tables:  [][]string{{"hours 0 300.00"}, {"wage 0 300.00", "bonus 0 20000.00", "tax 0 0.600"}},
	parts:   1,
	formula: "net = (hours*wage + bonus) * (0.907 - tax)",
	want:    func(_ int, v []int64) int64 { return (v[0]*v[1] + 100*v[2]) * (907 - v[3]) },
}

// largestSpec reaches the limits on columns, outputs, terms and degree at once.
func largestSpec() computeSpec {
	s := computeSpec{parts: 1, tables: make([][]string, 1), want: func(i int, v []int64) int64 { return v[8+i] * (v[0]*v[1] + v[2]*v[3] + v[4]*v[5] + v[6]*v[7]) }}
	for i := range plan.MaxColumns {
		s.tables[0] = append(s.tables[0], fmt.Sprintf("c%d 0 99999", i))
	}
	for i := range plan.MaxOutputs {
		s.formula += fmt.Sprintf("v%d = c%d * (c0*c1 + c2*c3 + c4*c5 + c6*c7)\n", i, 8+i)
	}
	return s
}

// A computeLoad is a spec with full tables of random values.
type computeLoad struct {
	computeSpec
	dataset  *compute.Dataset
	approved *compute.Formula
	plan     *plan.Formula
	ids      []string
	columns  [][]int64
}

func newComputeLoad(s computeSpec, keyset string, source config.PublicKey) (*computeLoad, error) {
	l, random := &computeLoad{computeSpec: s}, rand.New(rand.NewPCG(1, 1))
	file, tables := fmt.Appendf(nil, "keyset: %s\nmin_rows: 1\nmax_rows: %d\ntables:\n", keyset, s.parts*he.N), make([]plan.Table, len(s.tables))
	for i, columns := range s.tables {
		tables[i] = plan.Table{Name: fmt.Sprint("t", i), Source: source}
		file = fmt.Appendf(file, "- {name: %s, source: %q, columns: [%s]}\n", tables[i].Name, source, strings.Join(columns, ", "))
		for _, text := range columns {
			c, err := plan.ParseColumn(text)
			if err != nil {
				return nil, err
			}
			values := make([]int64, s.parts*he.N)
			for row := range values {
				values[row] = random.Int64N(c.Max + 1)
			}
			tables[i].Columns, l.columns = append(tables[i].Columns, c), append(l.columns, values)
		}
	}
	for row := range s.parts * he.N {
		l.ids = append(l.ids, fmt.Sprintf("E%06d", row))
	}
	return l, l.compile(file, tables)
}

func (l *computeLoad) compile(file []byte, tables []plan.Table) (err error) {
	if l.dataset, err = compute.ParseDataset(file); err != nil {
		return err
	}
	if l.approved, err = l.dataset.ParseFormula([]byte(l.formula)); err != nil {
		return err
	}
	d, err := plan.NewDataset(l.dataset.Keyset(), 1, len(l.ids), tables)
	if err == nil {
		l.plan, err = plan.ParseFormula(d, []byte(l.formula))
	}
	return err
}

func (l *computeLoad) encrypt(ctx context.Context, c *client.Client) (tables []*compute.Table, err error) {
	for _, t := range l.plan.Dataset.Tables {
		rows := &compute.Rows{Table: t.Name, IDs: l.ids, Columns: map[string][]int64{}}
		for i, column := range t.Columns {
			rows.Columns[column.Name] = l.columns[t.First+i]
		}
		file := bytes.NewBuffer(make([]byte, 0, l.parts*(len(t.Columns)*he.Pieces+1)*he.PieceSize))
		if _, err := compute.Encrypt(ctx, c, file, l.dataset, "bench", rows); err != nil {
			return nil, err
		}
		table, err := compute.OpenTable(bytes.NewReader(file.Bytes()), int64(file.Len()))
		if err != nil {
			return nil, err
		}
		tables = append(tables, table)
	}
	return tables, nil
}

func (l *computeLoad) run(ctx context.Context, c *client.Client, tables []*compute.Table) error {
	result, err := compute.Run(ctx, c, l.approved, tables, compute.RunOptions{})
	for i := 0; err == nil && i < len(l.plan.Outputs); i++ {
		err = l.check(i, result.Values[l.plan.Outputs[i].Name])
	}
	return err
}

func (l *computeLoad) encryptAndRun(ctx context.Context, c *client.Client) error {
	tables, err := l.encrypt(ctx, c)
	if err != nil {
		return err
	}
	return l.run(ctx, c, tables)
}

func (l *computeLoad) check(output int, got []int64) error {
	want, values := make([]int64, len(l.ids)), make([]int64, len(l.columns))
	for row := range want {
		for i, column := range l.columns {
			values[i] = column[row]
		}
		want[row] = l.want(output, values)
	}
	if !slices.Equal(got, want) {
		return fmt.Errorf("output %s is wrong", l.plan.Outputs[output].Name)
	}
	return nil
}

// bare makes the calls to package he that the sources, 2t-1 nodes and the reader make for
// the first output, without network, policy, audit, signatures, or hashes of pieces and parts.
func (l *computeLoad) bare(ctx context.Context, layout *dprf.Layout) error {
	pieces, err := l.bareEncrypt(layout)
	if err != nil {
		return err
	}
	parts := make([][]byte, layout.Keys())
	for node := 1; node < 2*layout.T; node++ {
		columns := make([]he.Column, len(l.columns))
		for i, piece := range pieces {
			if err := columns[i/he.Pieces].Set(i%he.Pieces, piece); err != nil {
				return err
			}
		}
		result, err := he.Evaluate(l.plan.Outputs[0].Terms, false, columns, ctx.Err)
		if err != nil {
			return err
		}
		for _, key := range layout.HeldBy(node) {
			parts[key] = bareShare(key).Part(result)
		}
	}
	values, err := he.Open(parts, false)
	if err != nil {
		return err
	}
	return l.check(0, values)
}

func (l *computeLoad) bareEncrypt(layout *dprf.Layout) (pieces [][]byte, err error) {
	for _, t := range l.plan.Dataset.Tables {
		parts := make([][]byte, layout.Keys())
		for node := 1; node < 2*layout.T; node++ {
			for _, key := range layout.HeldBy(node) {
				parts[key] = bareShare(key).Public()
			}
		}
		key, err := he.NewPublicKey(he.KeyID{}, parts)
		if err != nil {
			return nil, err
		}
		for _, column := range l.columns[t.First:][:len(t.Columns)] {
			more, err := key.Encrypt(column)
			if err != nil {
				return nil, err
			}
			pieces = append(pieces, more...)
		}
	}
	return pieces, nil
}

func bareShare(key int) he.Share {
	return he.Share{Number: key, Seed: secret.New(bytes.Repeat([]byte{byte(key)}, dprf.KeySize))}
}
