//go:build system && integration

package rotation

import (
	"path/filepath"
	"testing"

	"github.com/tae/tae/internal/testing/e2e"
	"github.com/tae/tae/internal/testing/sqltest"
	"github.com/tae/tae/internal/testing/testtier"
)

// The commands of docs/backing-up.md run as written, on two nights with a rotation between them.
func TestIntegrationBackupGuide(t *testing.T) {
	t.Parallel()
	testtier.Program(t, "rsync")
	database := sqltest.StartPostgres(t).NewDatabase(t)
	sqltest.Exec(t, sqltest.Open(t, database), "CREATE TABLE customers AS SELECT 'Lyon' AS address")

	s := e2e.NewOrdersSite(t)
	s.Replace = append(s.Replace,
		"pg_dump shop", testtier.Program(t, "pg_dump")+" '"+database+"'",
		"/var/backups/shop", filepath.Join(s.Home("backups"), "shop"),
		"/mnt/mirror", s.Home("mirror"),
		"/srv/uploads", s.Home("uploads"))
	follow := func(headings ...string) {
		for _, heading := range headings {
			s.FollowOn("rotator", s.Blocks("backing-up.md", "## "+heading)...)
		}
	}
	night := func() { follow("Dump a database", "Encrypt a directory", "Remove old dumps", "Mirror the backups") }

	s.Shell("shop", "mkdir /srv/uploads/2026; echo invoice > /srv/uploads/2026/a.pdf; echo draft > /srv/uploads/b.txt")
	follow("Create the directories")
	night()
	s.Shell("shop", `for days in 29 32; do
		echo $days | tae-client encrypt --aad dumps/$days.sql -o /var/backups/shop/dumps/$days.sql.tae
		touch -d "$days days ago" /var/backups/shop/dumps/$days.sql.tae
	done`)
	follow("Mirror the backups")
	s.Shell("rotator", "tae-client init --name rotator --keyset orders ../n?/n?.pub")
	s.AddClient("rotator", "orders: {rotate: true}")
	s.Await("rotator", "tae-client status")
	follow("List both copies in the inventory")

	s.Shell("n1", "tae-node keyset rotate orders --no-wait --dir node")
	s.Await("n2", "tae-node keyset accept orders --dir node")
	s.AwaitEpoch(2)
	s.Shell("rotator", "tae-client rotate --stores stores.yaml > verdicts || test $? = 20; grep 'mirror *left' verdicts")

	s.Shell("shop", "echo final > /srv/uploads/b.txt")
	night()
	s.Shell("shop", "test -e /mnt/mirror/shop/dumps/29.sql.tae; test ! -e /mnt/mirror/shop/dumps/32.sql.tae")
	s.Shell("rotator", "tae-client rotate --stores stores.yaml")

	// A new first disk must not cost the mirror its dumps.
	s.Shell("shop", "rm -r /var/backups/shop")
	follow("Create the directories")
	night()
	s.Shell("shop", "test -e /mnt/mirror/shop/dumps/29.sql.tae")

	follow("Verify", "Restore")
	s.Shell("shop", "grep -x Lyon shop.sql; diff -r restored /srv/uploads")
}
