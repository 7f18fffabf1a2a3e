//go:build system && integration && linux

package rotation

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tae/tae/internal/testing/e2e"
)

// nightlyJob makes a backup under the night's name, replaces the latest one, and runs the cleanup and the mirror.
// A backup gets the time of its night, since the test cannot wait a day.
const nightlyJob = `
	failed=0
	for name in backups/$NIGHT.tae latest/data.tae; do
		if tae-client encrypt --from-command -o $name -- sh -c "$PRODUCER"; then touch -d "$DATE" $name; else failed=1; fi
	done
	ls -t backups/*.tae | tail -n +$((KEEP + 1)) | xargs -r rm
	rsync -a --delete backups latest mirror/
	exit $failed`

// failingProducers are those of the bad nights. Each writes an archive, or a part of one, before it fails.
var failingProducers = map[int]string{
	3:  "tar czf - unmounted",
	17: "tar cf - data | head -c 600; kill -KILL $$",
	31: "tar czf - data unmounted",
	36: "tar cf - data | head -c 600; exit 1",
	40: "tar czf - unmounted",
}

func TestIntegrationFortyNights(t *testing.T) {
	t.Parallel()
	const nights, keep = 40, 14
	s := e2e.NewRetireSite(t, 3, 2)
	shell := e2e.ObstacleSite{Site: s.Site, Cluster: s.Path("c"), Keyset: "default"}
	shell.Sh("mkdir backups latest mirror")
	s.Write("stores.yaml", "version: 1\nkeyset: default\nstores:\n"+
		"- {name: backups, path: backups, writers: [dev]}\n- {name: latest, path: latest, writers: [dev]}\n")

	var good []string
	first := time.Now().AddDate(0, 0, -nights-1)
	for night := 1; night <= nights; night++ {
		// A month's rotation comes two days after its epoch, so that it does not replace the newest backups.
		switch night % 30 {
		case 3:
			e2e.NewEpoch(t, s.C, "default")
		case 5:
			shell.Sh("pass")
		}

		name := fmt.Sprintf("night-%02d", night)
		s.Write("data/orders", name)
		producer, fails := failingProducers[night]
		if !fails {
			producer = "tar czf - data"
			good = append(good, name)
		}
		date := first.AddDate(0, 0, night).Format(time.RFC3339)
		out, err := shell.Try(fmt.Sprintf("NIGHT=%s DATE=%s KEEP=%d PRODUCER='%s'", name, date, keep, producer) + nightlyJob)
		if (err != nil) != fails || fails && strings.Count(out, "has failed") != 2 {
			t.Fatalf("%s: got %v, want a failure = %t:\n%s", name, err, fails, out)
		}
	}
	e2e.DestroyEpoch(t, s.C, "default", 1)
	e2e.DestroyEpoch(t, s.C, "default", 2)

	kept := good[len(good)-keep:]
	for _, site := range []string{".", "mirror"} {
		shell.Sh(fmt.Sprintf("rm -rf restored; tae-client decrypt --output-dir restored %[1]s/backups %[1]s/latest", site))
		want := map[string]string{"data": good[len(good)-1]}
		for _, name := range kept {
			want[name] = name
		}

		restored, err := os.ReadDir(s.Path("restored"))
		s.Check(err)
		if len(restored) != len(want) || slices.ContainsFunc(restored, func(e os.DirEntry) bool { return want[e.Name()] == "" }) {
			t.Fatalf("%s holds %v, want the latest backup and %v", site, restored, kept)
		}
		for archive, orders := range want {
			if got := shell.Sh("tar xzOf restored/" + archive + " data/orders"); got != orders {
				t.Errorf("%s: %s has the orders of %q, want those of %s", site, archive, got, orders)
			}
		}
	}
}
