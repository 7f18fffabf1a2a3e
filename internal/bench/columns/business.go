package columns

import (
	"context"
	"encoding/binary"
	"fmt"
	"slices"
	"strings"

	"github.com/tae/tae/column"
	"github.com/tae/tae/column/ope"
)

const (
	textSize  = 16
	turnRows  = 100 // inserts before the next arm's turn
	queryRuns = 3
)

// businessTables sort by their first attribute.
func businessTables() []*table {
	name := attribute{"name", column.Text, column.Order}
	sorted := func(name string) attribute { return attribute{name, column.Int, column.Order} }
	number := func(name string) attribute { return attribute{name, column.Int, column.None} }
	text := func(name string) attribute { return attribute{name, column.Text, column.None} }
	return []*table{
		{name: "materials", rows: 2500, attributes: []attribute{name, number("price")}},
		{name: "customers", rows: 2500, attributes: []attribute{name, text("address"), number("phone")}},
		{name: "resources", rows: 2500, attributes: []attribute{text("kind"), number("rate")}},
		{name: "employees", rows: 1000, references: []string{"resources"}, attributes: []attribute{name, number("salary")}},
		{name: "machines", rows: 1500, references: []string{"resources"}, attributes: []attribute{name, number("cost")}},
		{name: "orders", rows: 10000, references: []string{"customers"}, attributes: []attribute{sorted("due"), text("subject"), number("total")}},
		{name: "order_materials", rows: 20000, references: []string{"orders", "materials"}, attributes: []attribute{sorted("quantity")}},
		{name: "order_resources", rows: 10000, references: []string{"orders", "resources"}, attributes: []attribute{sorted("hours")}},
	}
}

// businessQueries list the tables to join. Each selects all their attributes.
var businessQueries = [][]string{
	{"materials"}, {"customers"}, {"employees", "resources"}, {"machines", "resources"}, {"orders", "customers"},
	{"order_materials", "orders", "materials"}, {"order_resources", "orders", "customers", "resources", "employees"},
}

type business struct {
	*run
	cipher *ope.Cipher
	tables map[string]*table
}

func (r *run) business(ctx context.Context) error {
	cipher, err := ope.New(randomKey())
	if err != nil {
		return err
	}
	b, inserts := business{r, cipher, map[string]*table{}}, Measurement{Name: "business: single-row insert"}
	for _, t := range businessTables() {
		b.tables[t.name], t.rows, t.publish = t, r.scaled(t.rows), b.publish
		if err := b.fill(ctx, t, &inserts); err != nil {
			return err
		}
	}
	if err := r.analyze(ctx); err != nil {
		return err
	}
	queries, total := Measurement{Count: queryRuns}, 0
	for i, names := range slices.Repeat(businessQueries, queryRuns) {
		r.Progress(int64(i), int64(queryRuns*len(businessQueries)), "business queries")
		var rows [arms][][]any
		if err := queries.Seconds.each(func(a arm) (err error) { rows[a], err = b.join(ctx, a, names); return err }); err != nil {
			return err
		}
		if !sameRows(rows[plaintext], rows[published]) || !sameRows(rows[plaintext], rows[ours]) {
			return errDisagree
		}
		total += len(rows[ours])
	}
	queries.Name = fmt.Sprintf("business: seven queries, %d rows", total/queryRuns)
	r.report.Measurements = append(r.report.Measurements, inserts, queries)
	return nil
}

// sameRows compares results that are sorted by their second column, with ties in any order.
func sameRows(a, b [][]any) bool {
	lines := func(rows [][]any) (lines []string) {
		for _, row := range rows {
			lines = append(lines, fmt.Sprint(row))
		}
		return slices.Sorted(slices.Values(lines))
	}
	return slices.EqualFunc(a, b, func(x, y []any) bool { return x[1] == y[1] }) && slices.Equal(lines(a), lines(b))
}

func (b business) fill(ctx context.Context, t *table, m *Measurement) error {
	err := b.createAll(ctx, t)
	for done := 0; done < t.rows && err == nil; done += turnRows {
		b.Progress(int64(done), int64(t.rows), t.name)
		rows := make([][]any, min(turnRows, t.rows-done))
		for i := range rows {
			rows[i] = b.row(t, done+i)
		}
		err = m.Seconds.each(func(a arm) error { return b.insertEach(ctx, t, a, rows) })
	}
	m.Count += t.rows
	return err
}

func (b business) row(t *table, id int) []any {
	row := []any{int64(id)}
	for _, name := range t.references {
		row = append(row, int64(b.random.IntN(b.tables[name].rows)))
	}
	for _, c := range t.attributes {
		if c.kind == column.Int {
			row = append(row, b.random.Int64N(1e6))
		} else { // digits sort alike in every collation
			row = append(row, fmt.Sprintf("%0*d", textSize, b.random.Int64N(1e16)))
		}
	}
	return row
}

// publish encrypts every cell with OPE, keys included.
func (b business) publish(_ int, value any) any {
	if text, ok := value.(string); ok {
		return b.cipher.Encrypt([]byte(text))
	}
	return b.cipher.Encrypt(binary.BigEndian.AppendUint32(nil, uint32(value.(int64))))
}

func (b business) join(ctx context.Context, a arm, names []string) ([][]any, error) {
	rows, err := b.query(ctx, b.joinSQL(a, names))
	switch {
	case err != nil || a == plaintext:
		return rows, err
	case a == published:
		return rows, b.decryptPublished(rows)
	}
	return rows, b.decryptOurs(ctx, rows, names)
}

func (b business) joinSQL(a arm, names []string) string {
	var list, from, tokens []string
	conditions := []string{"1 = 1"}
	for _, name := range names {
		t := b.tables[name]
		list, from = append(list, name+".id"), append(from, b.name(t, a)+" AS "+name)
		for _, c := range t.attributes {
			info := column.Info{ValueColumn: c.name, TokenColumn: c.name}
			if a == ours {
				info, _ = t.encrypted.Info(c.name)
			}
			list, tokens = append(list, name+"."+info.ValueColumn), append(tokens, name+"."+info.TokenColumn)
		}
		for _, other := range t.references {
			if slices.Contains(names, other) {
				conditions = append(conditions, name+"."+other+" = "+other+".id")
			}
		}
	}
	return fmt.Sprintf("SELECT %s FROM %s WHERE %s ORDER BY %s", strings.Join(list, ", "), strings.Join(from, ", "), strings.Join(conditions, " AND "), tokens[0])
}

func (b business) decryptPublished(rows [][]any) error {
	for _, row := range rows {
		for i, cell := range row {
			switch value, err := b.cipher.Decrypt(cell.([]byte)); {
			case err != nil:
				return err
			case len(value) == textSize:
				row[i] = string(value)
			default:
				row[i] = int64(binary.BigEndian.Uint32(value))
			}
		}
	}
	return nil
}

func (b business) decryptOurs(ctx context.Context, rows [][]any, names []string) error {
	cells, key := make([]column.Cell, len(rows)), 0
	for _, name := range names {
		t := b.tables[name]
		for j, c := range t.attributes {
			for i, row := range rows {
				cells[i] = column.Cell{Key: row[key : key+1], Data: row[key+1+j].([]byte)}
			}
			values, err := t.encrypted.DecryptCells(ctx, c.name, cells)
			if err != nil {
				return err
			}
			for i, value := range values {
				rows[i][key+1+j] = value
			}
		}
		key += 1 + len(t.attributes)
	}
	return nil
}
