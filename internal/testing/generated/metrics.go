package generated

import (
	"go/ast"
	"go/token"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// Metrics returns a table of the metrics that are defined below a folder. It reads the source,
// since a running program shows some metrics only after certain events. A definition is a call
// whose string literals are a name that begins with tae_, the help text, and the labels.
func Metrics(t *testing.T, folder string) string {
	t.Helper()
	var rows []string
	inspect(t, folder, "client_golang/prometheus", func(node ast.Node) {
		call, ok := node.(*ast.CallExpr)
		if !ok {
			return
		}
		texts := literals(call.Args)
		if len(texts) == 0 || !strings.HasPrefix(texts[0], "tae_") {
			return
		}
		if len(texts) == 1 {
			t.Errorf("the help text of metric %s is not a string literal", texts[0])
			return
		}
		name, help, labels := texts[0], texts[1], texts[2:]
		rows = append(rows, Row(code(name), metricType(name, call), strings.Join(labels, ", "), help))
	})
	slices.Sort(rows)
	return Header("Metric", "Type", "Labels", "Meaning") + strings.Join(rows, "")
}

// literals returns the strings among expressions, and in their lists and structures.
func literals(expressions []ast.Expr) (texts []string) {
	for _, e := range expressions {
		if field, ok := e.(*ast.KeyValueExpr); ok {
			e = field.Value
		}
		switch e := e.(type) {
		case *ast.CompositeLit:
			texts = append(texts, literals(e.Elts)...)
		case *ast.BasicLit:
			if text, err := strconv.Unquote(e.Value); err == nil && e.Kind == token.STRING {
				texts = append(texts, text)
			}
		}
	}
	return texts
}

func metricType(name string, call *ast.CallExpr) string {
	if function, ok := call.Fun.(*ast.SelectorExpr); ok && strings.HasPrefix(function.Sel.Name, "NewHistogram") {
		return "histogram"
	}
	if strings.HasSuffix(name, "_total") {
		return "counter"
	}
	return "gauge"
}
