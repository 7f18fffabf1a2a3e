package doctor

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/tae/tae/internal/node/access"
)

func TestCheckIsRepeatedAfterNewAccessVersion(t *testing.T) {
	dir := t.TempDir()
	for _, want := range []int{2, 1} { // the second time, the version stays
		var reports []*Report
		got := underOneVersion(dir, func() *Report {
			if err := os.WriteFile(filepath.Join(dir, access.File), []byte(`{"version":1,"in_force":{"serial":1}}`), 0o600); err != nil {
				t.Fatal(err)
			}
			reports = append(reports, new(Report))
			return reports[len(reports)-1]
		})
		if len(reports) != want || got != reports[want-1] {
			t.Errorf("got %d checks, want the last of %d", len(reports), want)
		}
	}
}
