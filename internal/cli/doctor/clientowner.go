package doctor

import (
	"os"

	"github.com/tae/tae/internal/base/osutil"
	"github.com/tae/tae/internal/base/shellwords"
)

var effectiveUser = os.Geteuid

// readableByOwner warns of files that this process, often root's, has read, but the owner of a client's
// settings cannot. A service of that user would fail only at its next start.
func (r *Report) readableByOwner(settings string, files ...string) {
	info, err := os.Stat(settings)
	if err != nil {
		return // it has just been read
	}
	user, _ := osutil.OwnerOf(info) // where files have no owners, MayRead is true
	if user.UID == effectiveUser() {
		return // the owner has read them, perhaps by an ACL or a group that the modes do not show
	}
	for _, file := range files {
		if info, err := os.Stat(file); err == nil && !user.MayRead(info) {
			r.warn("permissions", shellwords.Join("chown", user.String(), file),
				"%s %s, so a client that runs as %v, the owner of %s, cannot read it", file, osutil.DescribeOwner(info), user, settings)
		}
	}
}
