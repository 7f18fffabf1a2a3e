package wireop

import (
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

func readPage(t *testing.T, name string) string {
	t.Helper()
	page, err := os.ReadFile("../../docs/" + name)
	if err != nil {
		t.Fatal(err)
	}
	return string(page)
}

func parseNumber(t *testing.T, text string) int {
	t.Helper()
	number, err := strconv.ParseUint(text, 10, 8)
	if err != nil {
		t.Fatal(err)
	}
	return int(number)
}

// The page is generated from the handlers of a node, so this also finds a row that no node serves.
func TestRowsAreThoseOfReference(t *testing.T) {
	listed := map[int]string{}
	tableRow := regexp.MustCompile(`(?m)^\| (\d+) \| ([^|]+) \|`)
	for _, cells := range tableRow.FindAllStringSubmatch(readPage(t, "reference/operations.md"), -1) {
		listed[parseNumber(t, cells[1])] = cells[2]
	}

	for op, row := range rows {
		if row.Name != listed[op] {
			t.Errorf("operation %d is %q, but the reference has %q", op, row.Name, listed[op])
		}
	}
}

func TestQueriesAreThoseOfSpecification(t *testing.T) {
	rule := regexp.MustCompile(`A \*query\* has operation (.+?), and `).FindStringSubmatch(readPage(t, "spec/overload.md"))
	if rule == nil {
		t.Fatal("the specification does not list the queries")
	}
	var want []int
	for _, item := range regexp.MustCompile(`, | or `).Split(rule[1], -1) {
		first, last, isRange := strings.Cut(item, " to ")
		if !isRange {
			last = first
		}
		for op := parseNumber(t, first); op <= parseNumber(t, last); op++ {
			want = append(want, op)
		}
	}

	var got []int
	for op, row := range rows {
		if row.Lane == LaneQuery {
			got = append(got, op)
		}
	}
	if !slices.Equal(got, want) {
		t.Errorf("the queries are %d, but the specification has %d", got, want)
	}
}
