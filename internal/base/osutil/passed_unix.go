//go:build unix

package osutil

import (
	"fmt"
	"net"
	"os"
	"strconv"
	"syscall"
)

const (
	firstPassed = 3  // the descriptor after the standard streams
	maxPassed   = 64 // descriptors
)

// PassedListeners takes over the listening sockets that systemd has passed to this process, as
// sd_listen_fds(3) describes. others counts the passed descriptors of other kinds. Closing a
// listener leaves the socket, its file and its queue to systemd. Call it only once.
func PassedListeners() (listeners []net.Listener, others int, err error) {
	count, err := countPassed(os.Getenv("LISTEN_PID"), os.Getenv("LISTEN_FDS"), os.Getpid())
	if err != nil {
		return nil, 0, err
	}

	// All are examined first, since a copy made below could take the number of one that is not open.
	var listening []int
	for fd := firstPassed; fd < firstPassed+count; fd++ {
		accepts, err := syscall.GetsockoptInt(fd, syscall.SOL_SOCKET, syscall.SO_ACCEPTCONN)
		if err == nil && accepts != 0 {
			listening = append(listening, fd)
		}
	}

	for _, fd := range listening {
		file := os.NewFile(uintptr(fd), "passed socket")
		l, err := net.FileListener(file) // makes a copy, which child processes do not inherit
		_ = file.Close()
		if err == nil { // otherwise it is neither TCP nor a Unix socket
			listeners = append(listeners, l)
		}
	}
	return listeners, count - len(listeners), nil
}

// countPassed returns 0 if the variables are meant for another process, such as a parent.
func countPassed(listenPID, listenFDs string, pid int) (int, error) {
	if listenPID != strconv.Itoa(pid) || listenFDs == "" {
		return 0, nil
	}
	count, err := strconv.Atoi(listenFDs)
	if err != nil || count < 0 || count > maxPassed {
		return 0, fmt.Errorf("LISTEN_FDS is %.20q, but must be the number of passed sockets, at most %d", listenFDs, maxPassed)
	}
	return count, nil
}
