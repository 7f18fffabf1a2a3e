//go:build unix

package nodelist

import (
	"os"
	"syscall"
)

// checkOwner stops another user from planting a list beside a configuration in a shared directory.
func checkOwner(f *os.File, configFile string) error {
	info, err := f.Stat()
	if err != nil {
		return err
	}
	uid := owner(info)
	trusted := uid == 0 || uid == os.Geteuid()
	shared := info.Mode().Perm() & 0o022
	if config, err := os.Stat(configFile); err == nil {
		trusted = trusted || uid == owner(config)
		shared &^= config.Mode().Perm() // as on a volume that makes every file group-writable
	}
	if !trusted || shared != 0 {
		return errUntrusted
	}
	return nil
}

func owner(info os.FileInfo) int { return int(info.Sys().(*syscall.Stat_t).Uid) }
