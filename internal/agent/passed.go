package agent

import (
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"slices"
	"strings"

	"github.com/tae/tae/internal/base/osutil"
	"github.com/tae/tae/internal/cluster/config"
)

// Sockets gives the agent its listeners. For each address, it takes the socket that systemd has
// passed, or else opens one. It is not safe for concurrent use.
type Sockets struct {
	passed   []net.Listener // those not yet taken
	warnings []string
}

// PassedSockets returns the Sockets of this process. Call it only once.
func PassedSockets() (*Sockets, error) {
	passed, others, err := osutil.PassedListeners()
	if err != nil {
		return nil, fmt.Errorf("%w: %w", config.ErrConfig, err)
	}

	s := &Sockets{passed: passed}
	if others > 0 {
		s.warn("%d of the passed sockets are not served, since they do not listen; use ListenStream and Accept=no in the socket's unit", others)
	}
	return s, nil
}

func (s *Sockets) warn(format string, args ...any) {
	s.warnings = append(s.warnings, fmt.Sprintf(format, args...))
}

// Unix returns a listener at path that only this user can open, and the group unless that is empty.
func (s *Sockets) Unix(path, group string) (Listener, error) {
	at := slices.IndexFunc(s.passed, func(l net.Listener) bool { return isBoundTo(l.Addr(), path) })
	if at < 0 {
		l, err := osutil.ListenUnixGroup(path, group)
		return Listener{Listener: l}, err
	}

	l := s.passed[at]
	if err := s.checkAccess(l.Addr().String(), group); err != nil {
		return Listener{}, fmt.Errorf("passed socket %s: %w", l.Addr(), err)
	}
	s.passed = slices.Delete(s.passed, at, at+1)
	return Listener{Listener: l, Passed: true}, nil
}

// isBoundTo compares files, since a flag may name the socket through a link such as /var/run.
func isBoundTo(addr net.Addr, path string) bool {
	if addr.Network() != "unix" {
		return false
	}
	if isAbstract(addr.String()) {
		return addr.String() == path
	}

	bound, err := os.Stat(addr.String())
	if err != nil {
		return false
	}
	named, err := os.Stat(path)
	return err == nil && os.SameFile(bound, named)
}

// isAbstract reports whether a Unix socket has no file, and so no mode.
func isAbstract(name string) bool { return strings.HasPrefix(name, "@") }

func (s *Sockets) checkAccess(name, group string) error {
	if isAbstract(name) {
		return errors.New("every user can open an abstract socket; give ListenStream a path in the socket's unit")
	}

	allowed := osutil.Owner{UID: os.Geteuid(), GID: noGroup}
	if group != "" {
		gid, err := osutil.GroupID(group)
		if err != nil {
			return err
		}
		allowed.GID = gid
	}
	info, err := os.Stat(name)
	if err != nil {
		return err
	}
	owner, _ := osutil.OwnerOf(info) // every system that passes sockets has owners

	if group != "" && info.Mode()&0o020 == 0 {
		s.warn("the group %s cannot open the passed socket %s; set SocketGroup=%[1]s and SocketMode=0660 in the socket's unit", group, name)
	}
	return checkPrivate(info.Mode(), owner, allowed)
}

// noGroup is the GID of no group.
const noGroup = -1

// checkPrivate refuses a socket that anyone but root and the allowed user and group can open. A Unix
// socket asks for no token, and systemd's default mode is 0666.
func checkPrivate(mode fs.FileMode, owner, allowed osutil.Owner) error {
	groupMayOpen := mode&0o070 != 0
	switch {
	case mode&0o007 != 0:
		return fmt.Errorf("other users can open it, since it has mode %04o; set SocketMode=0600 in the socket's unit", mode.Perm())
	case owner.UID != allowed.UID && owner.UID != 0:
		return fmt.Errorf("it belongs to another user than the agent's; set SocketUser=%v in the socket's unit", allowed)
	case groupMayOpen && owner.GID != allowed.GID:
		return errors.New("a group that --socket-group does not name can open it; set SocketMode=0600, or that flag's group as SocketGroup, in the socket's unit")
	}
	return nil
}

// Loopback returns the listeners at a loopback address, without a token. For localhost, systemd
// may have passed one for each IP version.
func (s *Sockets) Loopback(addr string) ([]Listener, error) {
	host, port, err := splitLoopback(addr)
	if err != nil {
		return nil, err
	}
	number, err := net.LookupPort("tcp", port)
	if err != nil {
		return nil, err
	}

	var taken []Listener
	var rest []net.Listener
	for _, l := range s.passed {
		bound, isTCP := l.Addr().(*net.TCPAddr)
		switch {
		case !isTCP || bound.Port != number:
			rest = append(rest, l)
		case !bound.IP.IsLoopback(): // as with ListenStream=8200
			return nil, fmt.Errorf("%w: passed socket %s is not on loopback, and the agent serves only the local machine; "+
				"set ListenStream=127.0.0.1:%d in the socket's unit", config.ErrConfig, bound, number)
		case host == "localhost" || bound.IP.Equal(net.ParseIP(host)):
			taken = append(taken, Listener{Listener: l, Passed: true})
		default:
			rest = append(rest, l)
		}
	}
	s.passed = rest
	if len(taken) > 0 {
		return taken, nil
	}

	l, err := ListenLoopback(addr)
	if err != nil {
		return nil, err
	}
	return []Listener{{Listener: l}}, nil
}

// Finish closes the passed sockets that were not taken, and returns the warnings for the log.
func (s *Sockets) Finish() []string {
	for _, l := range s.passed {
		s.warn("the passed socket %s matches neither --socket nor --listen, so its callers get no response", l.Addr())
		_ = l.Close()
	}
	s.passed = nil
	return s.warnings
}
