package columncmd

import "testing"

func TestVacuumCommand(t *testing.T) {
	for table, want := range map[string]string{"user": `"user"`, "hr.Staff": `"hr"."Staff"`, `"a.b"."c"`: `"a.b"."c"`} {
		if got := vacuumCommand(table); got != "VACUUM FULL "+want+", pg_statistic, pg_statistic_ext_data" {
			t.Errorf("%s: got %s", table, got)
		}
	}
}
