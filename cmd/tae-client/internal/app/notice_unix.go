//go:build unix

package app

import (
	"context"
	"os"
	"os/signal"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// noticeSignals returns when an interrupt that was sent to this process before the call has
// been noticed. On a busy machine that takes longer than any fixed time. So the process sends
// itself a signal that means nothing here: signals that wait are delivered, and passed on by
// Go, in the order of their numbers, and this one has a higher number.
func noticeSignals(ctx context.Context) {
	mark := make(chan os.Signal, 1)
	signal.Notify(mark, syscall.SIGWINCH)
	defer signal.Stop(mark)
	if syscall.Kill(os.Getpid(), syscall.SIGWINCH) != nil {
		return
	}
	select {
	case <-mark:
	case <-ctx.Done():
	case <-time.After(5 * time.Second): // never comes; the data are not held up for ever
	}
}

// hungUp reports whether f is a pipe that all its writers have closed. Data may remain in it.
func hungUp(f *os.File) (closed bool) {
	raw, err := f.SyscallConn()
	if err != nil {
		return false
	}
	_ = raw.Control(func(fd uintptr) {
		polled := []unix.PollFd{{Fd: int32(fd), Events: unix.POLLIN}}
		_, err := unix.Poll(polled, 0)
		closed = err == nil && polled[0].Revents&unix.POLLHUP != 0
	})
	return closed
}
