//go:build system && integration && unix

package operations

import (
	"crypto/sha256"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tae/tae/internal/testing/e2e"
	"github.com/tae/tae/internal/testing/s3test"
	"github.com/tae/tae/internal/testing/testtier"
)

// writeBackups writes a directory of made-up files with its manifest. Each keyset has a list and one epoch.
func (s backupSite) writeBackups(dir string, keysets, sequence int, role, content string) {
	s.Check(os.MkdirAll(s.Path(dir), 0o700))
	manifest := fmt.Sprintf("tae-backup-manifest 1\nsequence %d\n", sequence)
	add := func(name, role string, sequence int) {
		s.Write(dir+"/"+name, content)
		manifest += fmt.Sprintf("%s %s %x %d\n", name, role, sha256.Sum256([]byte(content)), sequence)
	}
	for i := range keysets {
		add(fmt.Sprintf("%032x-1-1.age", i), role, 0)
		add(fmt.Sprintf("%032x-list.age", i), "needed", sequence)
	}
	add("node-00.age", "needed", 0)
	s.Write(dir+"/manifest", fmt.Sprintf("%send %x\n", manifest, sha256.Sum256([]byte(manifest))))
}

func TestIntegrationShippingNothingNew(t *testing.T) {
	t.Parallel()
	s := backupSite{&e2e.Site{T: t, Dir: t.TempDir()}}
	s.writeBackups("dir", 1000, 1, "needed", "one")
	s.ship("dir", "remote").Expect(0, "")
	const inodes = "find remote -type f -printf '%p %i %C@\\n' | sort"
	before := s.shell(inodes).Expect(0, "")
	s.ship("dir", "remote").Expect(0, "")
	if after := s.shell(inodes).Expect(0, ""); after != before || strings.Count(after, "\n") != 2003 {
		t.Errorf("got %d remote files, want the same 2003 as before, untouched", strings.Count(after, "\n"))
	}
}

// A crypt remote has no checksums, and all versions of these files have the same size.
func TestIntegrationShippingWithoutChecksums(t *testing.T) {
	testtier.Costly(t)
	t.Parallel()
	s := backupSite{&e2e.Site{T: t, Dir: t.TempDir()}}
	testtier.Program(t, "rclone")
	script, err := filepath.Abs("../../../../configs/tae-backup-ship")
	s.Check(err)
	s.shell(`printf '[offsite]\ntype = crypt\nremote = %s/remote\npassword = %s\n' "$PWD" "$(rclone obscure made-up)" >conf`).Expect(0, "")
	ship := func(code int, message, remote string) {
		t.Helper()
		s.shell(fmt.Sprintf("RCLONE_CONFIG=conf %q dir offsite:", script)).Expect(code, message)
		s.shell("rclone --config conf cat offsite:current --include '*-1-1.age'").Expect(0, remote)
	}
	s.writeBackups("dir", 1, 2, "needed", "one")
	ship(0, "", "one")
	// systemd ignores SIGPIPE, so a command whose reader has ended prints an error.
	if out := s.shell(fmt.Sprintf("trap '' PIPE; RCLONE_CONFIG=conf %q dir offsite: 2>&1", script)).Expect(0, ""); strings.Contains(out, "Broken pipe") {
		t.Errorf("a sound shipment prints an error: %s", out)
	}
	s.writeBackups("dir", 1, 3, "kept", "two")
	ship(0, "", "two")
	s.writeBackups("dir", 1, 4, "kept", "new") // rclone does not say that it has compared sizes only
	s.shell(fmt.Sprintf("RCLONE_QUIET=true RCLONE_CONFIG=conf %q dir offsite:", script)).Expect(0, "")
	s.shell("rclone --config conf cat offsite:current --include '*-1-1.age'").Expect(0, "new")
	s.writeBackups("dir", 1, 5, "kept", "two")
	ship(0, "", "two")
	s.writeBackups("dir", 1, 6, "adopted", "rot")
	ship(0, "", "two")
	s.writeBackups("dir", 1, 1, "needed", "old")
	ship(1, "rolled back", "two")
	s.Check(os.Remove(s.Path("dir/manifest")))
	ship(1, "the directory has none", "two")
}

const firstEpochFile = "00000000000000000000000000000000-1-1.age"

func (s backupSite) fetch(dir, remote string) *e2e.SiteProcess {
	testtier.Program(s, "rclone")
	script, err := filepath.Abs("../../../../configs/tae-backup-ship")
	s.Check(err)
	return s.shell(fmt.Sprintf("RCLONE_CONFIG=/dev/null %q --fetch %s %s", script, dir, remote))
}

// editManifest changes a manifest with a sed command, and corrects its last line.
func (s backupSite) editManifest(dir, command string) {
	s.shell(fmt.Sprintf(`cd %s && sed -e '$d' -e %q manifest >body && { cat body; echo "end $(sha256sum <body | cut -c 1-64)"; } >manifest && rm body`, dir, command)).Expect(0, "")
}

func TestIntegrationShippingDistrustsRemoteManifest(t *testing.T) {
	t.Parallel()
	newSite := func(t *testing.T) backupSite {
		t.Parallel()
		s := backupSite{&e2e.Site{T: t, Dir: t.TempDir()}}
		s.writeBackups("dir", 1, 1, "kept", "the key")
		return s
	}
	t.Run("it replaces no good epoch file", func(t *testing.T) {
		s := newSite(t)
		s.writeBackups("remote/current", 1, 9, "kept", "garbage")
		s.fetch("dir", "remote").Expect(0, "is kept")
		s.shell("cat dir/"+firstEpochFile).Expect(0, "the key")
	})
	t.Run("it withholds no file after an interrupted shipment", func(t *testing.T) {
		s := newSite(t)
		s.writeBackups("remote/current", 1, 1, "kept", "earlier")
		s.shell("cp dir/*.age remote/current && rm dir/*").Expect(0, "")
		s.fetch("dir", "remote").Expect(1, "may be damaged")
		s.shell("cat dir/"+firstEpochFile+" dir/node-00.age").Expect(0, "the keythe key")
	})
	t.Run("an archive that it calls deleted is a failure", func(t *testing.T) {
		s := newSite(t)
		s.writeBackups("remote/current", 1, 1, "kept", "the key")
		s.editManifest("remote/current", "s/ kept .*/ deleted - 0/")
		s.ship("dir", "remote").Expect(1, "backup purge")
		s.shell("test ! -e dir/shipped").Expect(0, "")

		// An earlier generation goes by itself.
		s.shell("cp dir/"+firstEpochFile+" dir/"+strings.Replace(firstEpochFile, "-1.age", "-2.age", 1)).Expect(0, "")
		s.editManifest("dir", "/-1-1.age/{p;s/-1-1.age/-1-2.age/}")
		s.ship("dir", "remote").Expect(0, "")
	})
}

// shipReplacing ships dir to remote, with some shell commands in the place of a program.
func (s backupSite) shipReplacing(program, commands string) *e2e.SiteProcess {
	testtier.Program(s, "rclone")
	script, err := filepath.Abs("../../../../configs/tae-backup-ship")
	s.Check(err)
	s.Check(os.MkdirAll(s.Path("replaced"), 0o700))
	s.Check(os.WriteFile(s.Path("replaced/"+program), []byte("#!/bin/sh\nPATH=${PATH#*:}\n"+commands+"\n"), 0o700))
	return s.shell(fmt.Sprintf("PATH=$PWD/replaced:$PATH RCLONE_CONFIG=/dev/null sh %q dir remote", script))
}

func TestIntegrationShippingAwaitsManifest(t *testing.T) {
	t.Parallel()
	const unlisted = "00000000000000000000000000000001-1-1.age"
	newSite := func(t *testing.T) backupSite {
		t.Parallel()
		s := backupSite{&e2e.Site{T: t, Dir: t.TempDir()}}
		s.writeBackups("dir", 1, 1, "needed", "one")
		s.Write("dir/"+unlisted, "two")
		s.shell("touch -d 2001-01-01 dir/"+unlisted).Expect(0, "") // times decide nothing
		return s
	}
	const countSeconds = `[ "$1" = 0 ] || printf . >>waited`
	t.Run("the node writes one", func(t *testing.T) {
		s := newSite(t)
		s.writeBackups("next", 2, 2, "needed", "two")
		s.shipReplacing("sleep", countSeconds+`; if grep -sqx ... waited; then cp next/* dir; fi`).Expect(0, "")
		s.shell("test -e dir/shipped && cat waited remote/current/"+unlisted).Expect(0, "...two")
	})
	t.Run("the node writes none", func(t *testing.T) {
		s := newSite(t)
		s.shipReplacing("sleep", countSeconds).Expect(1, unlisted+" is not in the manifest")
		s.shell("test ! -e dir/shipped && cat remote/current/"+firstEpochFile).Expect(0, "one")
		if got := len(s.Read("waited")); got != 60 {
			t.Errorf("waited %d s, want 60", got)
		}

		// The remedy for a node that was downgraded.
		s.shell("rm dir/manifest remote/current/manifest").Expect(0, "")
		s.ship("dir", "remote").Expect(0, "")
		s.shell("cat remote/current/"+unlisted).Expect(0, "two")
	})
	t.Run("the file is no epoch's", func(t *testing.T) {
		s := newSite(t)
		s.Check(os.Rename(s.Path("dir/"+unlisted), s.Path("dir/copy-of-"+unlisted)))
		s.shipReplacing("sleep", countSeconds).Expect(0, "")
		s.shell("test ! -e waited").Expect(0, "")
	})
}

// The path unit does not see a change that is made during a shipment.
func TestIntegrationShippingFollowsChanges(t *testing.T) {
	t.Parallel()
	s := backupSite{&e2e.Site{T: t, Dir: t.TempDir()}}
	s.writeBackups("dir", 1, 1, "needed", "one")
	s.writeBackups("next", 1, 2, "needed", "two")
	s.shipReplacing("rclone", `cp next/* dir; exec rclone "$@"`).Expect(0, "")
	s.shell("cat remote/current/"+firstEpochFile).Expect(0, "two")
}

// The remote refuses to delete two of three old folders, as a bucket with Object Lock does.
func TestIntegrationShippingToLockedRemote(t *testing.T) {
	testtier.Costly(t)
	t.Parallel()
	s := backupSite{&e2e.Site{T: t, Dir: t.TempDir()}}
	refuse := func(pattern string) string {
		return `case "$*" in ` + pattern + `) echo AccessDenied >&2; exit 1;; esac; exec rclone "$@"`
	}
	s.writeBackups("dir", 1, 1, "kept", "one")
	s.shell("mkdir -p remote/removed/{1,2,3}; touch remote/removed/{1,2,3}/key.age").Expect(0, "")
	s.shipReplacing("rclone", refuse("purge*/[12]")).Expect(0, "warning: purged keys remain in remote/removed, where 2 folders could not be deleted after seven days: AccessDenied")
	s.shell("rm dir/shipped; ls remote/removed | xargs").Expect(0, "1 2\n")

	s.writeBackups("dir", 1, 2, "kept", "two")
	s.shipReplacing("rclone", refuse(`"copy --ignore-times"*`)).Expect(1, "AccessDenied")
	s.editManifest("dir", "s/ kept .*/ deleted - 0/")
	s.shipReplacing("rclone", refuse("move*")).Expect(1, "AccessDenied")
	s.shell("test ! -e dir/shipped").Expect(0, "")
}

// B2 moves a file by copying and deleting it, and by default only hides what it deletes.
func TestIntegrationShippingHidesNothing(t *testing.T) {
	t.Parallel()
	s := backupSite{&e2e.Site{T: t, Dir: t.TempDir()}}
	s.writeBackups("remote/current", 1, 1, "kept", "one")
	s.writeBackups("dir", 1, 2, "kept", "two")
	s.editManifest("dir", "s/ kept .*/ deleted - 0/")
	s.shipReplacing("rclone", `echo "$1 $RCLONE_B2_HARD_DELETE" >>calls; exec rclone "$@"`).Expect(0, "")
	if calls := s.Read("calls"); !strings.Contains(calls, "move true\n") || strings.Contains(calls, " \n") {
		t.Errorf("got these calls of rclone, want a move, and hard deletion in all:\n%s", calls)
	}
}

func TestIntegrationShippingNeedsEvidence(t *testing.T) {
	t.Parallel()
	newSite := func(t *testing.T) backupSite {
		t.Parallel()
		s := backupSite{&e2e.Site{T: t, Dir: t.TempDir()}}
		s.writeBackups("dir", 1, 1, "needed", "one")
		return s
	}
	t.Run("rclone skips a file", func(t *testing.T) {
		s := newSite(t)
		s.shipReplacing("rclone", `RCLONE_DRY_RUN=true exec rclone "$@"`).Expect(1, "rclone did not upload")
		s.shipReplacing("rclone", `RCLONE_MIN_AGE=1h exec rclone "$@"`).Expect(1, "filters") // some versions refuse it themselves
		s.shell("test ! -e dir/shipped").Expect(0, "")
		s.ship("dir", "remote").Expect(0, "")
		s.writeBackups("dir", 1, 2, "needed", "two")
		s.shipReplacing("rclone", `RCLONE_IGNORE_EXISTING=true exec rclone "$@"`).Expect(1, "rclone did not upload")
		s.shell("rm dir/shipped dir/manifest remote/current/manifest").Expect(0, "")
		s.shipReplacing("rclone", `RCLONE_IGNORE_EXISTING=true exec rclone "$@"`).Expect(1, "rclone did not upload")
		s.shell("test ! -e dir/shipped").Expect(0, "")
	})
	t.Run("the disk is not mounted", func(t *testing.T) {
		s := newSite(t)
		s.ship("dir", "remote").Expect(0, "")
		s.shell("mv remote disk && mkdir remote && rm dir/shipped").Expect(0, "")
		s.ship("dir", "remote").Expect(1, "mount its disk")
		s.shell("test ! -e dir/shipped && rmdir remote && mv disk remote").Expect(0, "")
		s.ship("dir", "remote").Expect(0, "")
		s.shell(`printf 'tae-backup-shipped-to 1 "%s/remote"\n' "$(pwd -P)" | cmp - dir/shipped-to`).Expect(0, "")

		// The record is replaced and not written to, since another user may own it.
		s.shell("ln dir/shipped-to earlier").Expect(0, "")
		s.ship("dir", "new-remote").Expect(0, "")
		s.shell("grep -q new-remote dir/shipped-to && ! grep -q new-remote earlier").Expect(0, "")
	})
	t.Run("a collector empties the remote", func(t *testing.T) {
		s := newSite(t)
		s.ship("dir", "remote").Expect(0, "")
		s.shell("mkdir disk && mv remote/* disk").Expect(0, "")
		s.ship("dir", "remote").Expect(0, "")
		s.shell("diff -r disk/current remote/current && rm -r remote/*").Expect(0, "")

		// A disk is mounted over the spool, whose marker must not count afterwards.
		s.shell("mv remote covered && mv disk remote").Expect(0, "")
		s.ship("dir", "remote").Expect(0, "")
		s.shell("mv remote disk && mv covered remote").Expect(0, "")
		s.ship("dir", "remote").Expect(1, "mount its disk")
	})
	t.Run("a marker of version 1", func(t *testing.T) {
		const frozen = "tae-backup-marker 1 73222d18023b12243efd3542cbc86cfb"
		s := newSite(t)
		s.ship("dir", "remote").Expect(0, "")
		s.shell("grep -Eqx 'tae-backup-marker 1 [0-9a-f]{32}' dir/shipped-marker").Expect(0, "")
		s.shell("rm -r remote/* && echo "+frozen+" | tee dir/shipped-marker remote/.tae-backup").Expect(0, "")
		s.ship("dir", "remote").Expect(0, "")
	})
	t.Run("the remote is mistyped", func(t *testing.T) {
		s := newSite(t)
		testtier.Program(t, "rclone")
		script, err := filepath.Abs("../../../../configs/tae-backup-ship")
		s.Check(err)
		s.Write("conf", "[offsite]\ntype = local\n")
		for _, remote := range []string{"bucket/n1:", "offsite", "offsite/n1"} {
			s.shell(fmt.Sprintf("RCLONE_CONFIG=conf %q dir %s", script, remote)).Expect(1, "for a directory on this machine")
		}
	})
}

func TestIntegrationShippingToBucket(t *testing.T) {
	testtier.Costly(t)
	t.Parallel()
	testtier.Program(t, "rclone")
	script, err := filepath.Abs("../../../../configs/tae-backup-ship")
	s := backupSite{&e2e.Site{T: t, Dir: t.TempDir()}}
	s.Check(err)
	server := s3test.StartSeaweed(t)
	target, err := url.Parse(server.Endpoint)
	s.Check(err)
	proxy := httputil.NewSingleHostReverseProxy(target)
	limited := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPut && !strings.Contains(strings.Trim(r.URL.Path, "/"), "/") {
			s3test.Refuse(w, http.StatusForbidden, "AccessDenied", "this key cannot create buckets")
		} else {
			proxy.ServeHTTP(w, r)
		}
	}))
	defer limited.Close()
	ship := func(endpoint, bucket string) *e2e.SiteProcess {
		s.Write("conf", fmt.Sprintf("[s3]\ntype = s3\nprovider = Other\nendpoint = %s\naccess_key_id = %s\nsecret_access_key = %s\n"+
			"[offsite]\ntype = alias\nremote = s3:%s/n1\n", endpoint, s3test.AccessKey, s3test.SecretKey, bucket))
		return s.shell(fmt.Sprintf("RCLONE_CONFIG=conf %q dir offsite:", script))
	}
	for i, content := range []string{"one", "two"} { // the second moves the first to removed
		s.writeBackups("dir", 1, i+1, "needed", content)
		ship(limited.URL, s3test.Bucket).Expect(0, "")
		if got := server.Get(t, "n1/current/"+firstEpochFile); string(got) != content {
			t.Errorf("the bucket has %q, want %q", got, content)
		}
	}
	s.shell("rclone --config conf cat offsite:removed --include "+firstEpochFile).Expect(0, "one")

	ship(server.Endpoint, "created").Expect(0, "")
	s.shell("rclone --config conf cat offsite:current/"+firstEpochFile).Expect(0, "two")
}
