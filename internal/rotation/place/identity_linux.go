package place

import (
	"fmt"
	"os"
	"strings"

	"golang.org/x/sys/unix"
)

// identify names a file system and a directory in it. The time of birth tells apart directories
// that have had the same inode, such as the roots of two disks.
func identify(path string) (string, error) {
	var file unix.Statx_t
	if err := unix.Statx(unix.AT_FDCWD, path, 0, unix.STATX_INO|unix.STATX_BTIME, &file); err != nil {
		return "", err
	}
	var system unix.Statfs_t
	if err := unix.Statfs(path, &system); err != nil {
		return "", err
	}
	device := fmt.Sprint(system.Fsid.Val)
	if system.Fsid == (unix.Fsid{}) { // as with NFS; device numbers may change at each mount
		device = fmt.Sprintf("%d:%d", file.Dev_major, file.Dev_minor)
	}
	if file.Mask&unix.STATX_BTIME == 0 {
		file.Btime = unix.StatxTimestamp{}
	}
	return fmt.Sprintf("%x %s %d %d.%d", system.Type, device, file.Ino, file.Btime.Sec, file.Btime.Nsec), nil
}

// mountTable is a variable for tests, which cannot mount anything.
var mountTable = "/proc/self/mountinfo"

// mountPoints returns those that this process sees; see proc_pid_mountinfo(5).
func mountPoints() (paths []string, _ error) {
	const mountPointField = 4
	table, err := os.ReadFile(mountTable)
	if err != nil {
		return nil, err
	}
	escapes := strings.NewReplacer(`\040`, " ", `\011`, "\t", `\012`, "\n", `\134`, `\`)
	for line := range strings.Lines(string(table)) {
		if fields := strings.Split(line, " "); len(fields) > mountPointField {
			paths = append(paths, escapes.Replace(fields[mountPointField]))
		}
	}
	return paths, nil
}
