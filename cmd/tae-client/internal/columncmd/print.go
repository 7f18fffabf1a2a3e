package columncmd

import (
	"encoding/json"
	"fmt"
	"io"
	"math"
	"strconv"
	"time"

	"github.com/tae/tae/column"
	"github.com/tae/tae/internal/base/lazyregexp"
	"github.com/tae/tae/internal/base/tabular"
)

// inert matches decimals, dates and times, in which form plain columns of those types arrive.
var inert = lazyregexp.New(`^(-?(0|[1-9]\d*)(\.\d+)?|\d{4}-\d\d-\d\d([ T][\d:.]+(Z|[-+][\d:]+)?)?)$`)

// writeCSV prints a header and the rows. NULL is an empty cell.
func writeCSV(out io.Writer, table *column.Table, result *column.Result) error {
	w, types := tabular.NewWriter(out), typesOf(table, result)
	for _, name := range result.Columns {
		w.Text(name)
	}
	w.EndRow()
	for _, row := range result.Rows {
		for i, name := range result.Columns {
			text := format(row[name], types[i])
			w.Verbatim = types[i] == column.Bool || types[i] != column.Text && inert().MatchString(text)
			w.Text(text)
		}
		w.EndRow()
	}
	return w.Flush()
}

// writeJSON prints one object with the names of the columns, and an object for each row.
func writeJSON(out io.Writer, table *column.Table, result *column.Result) error {
	types, rows := typesOf(table, result), make([]column.Row, len(result.Rows))
	for r, row := range result.Rows {
		rows[r] = column.Row{}
		for i, name := range result.Columns {
			value := row[name]
			number, _ := value.(float64)
			if _, isTime := value.(time.Time); isTime || math.IsInf(number, 0) {
				value = format(value, types[i])
			}
			rows[r][name] = value
		}
	}
	return json.NewEncoder(out).Encode(struct {
		Columns  []string     `json:"columns"`
		Rows     []column.Row `json:"rows"`
		Examined int          `json:"examined"`
	}{result.Columns, rows, result.Examined})
}

func typesOf(table *column.Table, result *column.Result) (types []column.Type) {
	for _, name := range result.Columns {
		info, _ := table.Info(name)
		types = append(types, info.Type)
	}
	return types
}

func format(value any, kind column.Type) string {
	switch v := value.(type) {
	case nil:
		return ""
	case []byte:
		return fmt.Sprintf("x%x", v)
	case float64:
		return strconv.FormatFloat(v, 'f', -1, 64)
	case time.Time:
		if kind == column.Date {
			return v.Format(time.DateOnly)
		}
		return v.Format(time.RFC3339Nano)
	}
	return fmt.Sprint(value)
}
