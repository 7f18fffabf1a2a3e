package osutil

import (
	"context"
	"fmt"
	"net"
	"os"
	"path/filepath"
)

// linkParent is not TMPDIR, which may be what makes a path too long.
const linkParent = "/tmp"

// DialUnix connects to a Unix socket, however long the path of its directory is.
func DialUnix(ctx context.Context, path string) (net.Conn, error) {
	short, release, err := shortSocketPath(path)
	if err != nil {
		return nil, err
	}
	defer release()
	return new(net.Dialer).DialContext(ctx, "unix", socketAddress(short))
}

// ListenUnixAnywhere is ListenUnix in a directory whose path may have any length. It suits only a
// socket whose callers use DialUnix, since others could not connect.
func ListenUnixAnywhere(path string) (net.Listener, error) {
	short, release, err := shortSocketPath(path)
	if err != nil {
		return nil, err
	}
	defer release()

	l, err := ListenUnix(short)
	if err != nil {
		return nil, err
	}
	l.(*unixListener).path = path // which Close removes
	return l, nil
}

// shortSocketPath returns a path to the same place that fits into a socket's address. It is valid until
// release is called.
func shortSocketPath(path string) (short string, release func(), err error) {
	if len(path) <= maxSocketPath {
		return path, func() {}, nil
	}
	if relative, ok := relativeSocketPath(path); ok { // which needs no writable directory
		return relative, func() {}, nil
	}

	link, release, err := privateLink(filepath.Dir(path))
	if err != nil {
		return "", nil, fmt.Errorf("socket: the path %s has more than %d bytes, and no link to it can be made: %v; "+
			"use a directory with a shorter path, or run the command from within it", path, maxSocketPath, err)
	}
	return filepath.Join(link, filepath.Base(path)), release, nil
}

// relativeSocketPath returns the path from the working directory, if that is short enough.
func relativeSocketPath(path string) (relative string, ok bool) {
	wd, err := os.Getwd()
	if err == nil {
		relative, err = filepath.Rel(wd, path)
	}
	if err != nil || len(relative) > maxSocketPath {
		return "", false
	}

	// If the working directory was entered through a link, ".." leads elsewhere.
	want, wantErr := os.Stat(filepath.Dir(path))
	got, gotErr := os.Stat(filepath.Dir(relative))
	return relative, wantErr == nil && gotErr == nil && os.SameFile(want, got)
}

// privateLink makes a link to dir. It is in a new directory of mode 0700, so that no other user
// can point it at a socket of their own.
func privateLink(dir string) (link string, remove func(), err error) {
	if !filepath.IsAbs(dir) {
		wd, err := os.Getwd()
		if err != nil {
			return "", nil, err
		}
		dir = wd + string(filepath.Separator) + dir // filepath.Join would resolve ".." without regard to links
	}

	private, err := os.MkdirTemp(linkParent, "tae-link-")
	if err != nil {
		return "", nil, err
	}
	remove = func() { _ = os.RemoveAll(private) }
	link = filepath.Join(private, "d")
	if err := os.Symlink(dir, link); err != nil {
		remove()
		return "", nil, err
	}
	return link, remove, nil
}
