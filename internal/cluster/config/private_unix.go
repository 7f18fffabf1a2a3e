//go:build unix

package config

import (
	"fmt"
	"io"
	"os"
	"slices"
	"strconv"
	"syscall"
)

func checkMode(file string, info os.FileInfo) error {
	perm := info.Mode().Perm()
	if !info.Mode().IsRegular() || perm&0o077 == 0 {
		return nil
	}
	groups, _ := os.Getgroups() // on failure only the effective group counts
	if st, ok := info.Sys().(*syscall.Stat_t); ok && readOnlyForGroup(perm, st, os.Geteuid(), append(groups, os.Getegid())) {
		return nil
	}
	return fmt.Errorf("%s: accessible by other users (mode %04o); run chmod 600 on it, or give it mode 0440 if the program reads it through its group", file, perm)
}

// readOnlyForGroup recognizes a secret that is provided through a group, as with fsGroup in
// Kubernetes. A user's own file of mode 0640 is not one: a common umask produces that mode
// by accident. Root needs no group, so it accepts what the application in that group would.
func readOnlyForGroup(perm os.FileMode, st *syscall.Stat_t, user int, groups []int) bool {
	if perm&0o077 != 0o040 || user != 0 && !slices.Contains(groups, int(st.Gid)) {
		return false
	}
	providedByRoot := st.Uid == 0 && (user != 0 || st.Gid != 0)
	ownReadOnly := (user == 0 || int(st.Uid) == user) && perm&0o200 == 0
	return providedByRoot || ownReadOnly
}

func checkProvidedMode(file string, info os.FileInfo) error {
	perm := info.Mode().Perm()
	if !info.Mode().IsRegular() { // a pipe or a device has no content of its own to protect
		return checkOwner(file, info)
	}
	if perm&0o027 == 0 {
		return nil
	}
	return fmt.Errorf("%s: accessible by other users (mode %04o); give it mode 0640 or 0600, in the settings of the program that writes it", file, perm)
}

func checkOwner(file string, info os.FileInfo) error {
	st, ok := info.Sys().(*syscall.Stat_t)
	if ok && (int(st.Uid) == os.Geteuid() || st.Uid == 0 && info.Mode().IsRegular()) {
		return nil
	}
	return fmt.Errorf("%s: another user owns it; run chown on it, or use a file owned by this user or root", file)
}

// descriptorPrefix is how many bytes from a descriptor form the passphrase. Stored keys are
// sealed under that prefix, so a longer input can be neither refused nor read in full.
const descriptorPrefix = 4096

// readDescriptor reads the inherited file descriptor whose number is in the environment
// variable.
func readDescriptor(variable string) ([]byte, error) {
	fd, err := strconv.Atoi(os.Getenv(variable))
	if err != nil || fd < 3 {
		return nil, fmt.Errorf("fd_env %s: the variable does not hold the number of an inherited file descriptor", variable)
	}
	f := os.NewFile(uintptr(fd), variable)
	defer f.Close()
	return io.ReadAll(io.LimitReader(f, descriptorPrefix))
}
