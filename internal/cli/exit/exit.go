// Package exit maps errors to the exit codes of the commands. They are part of the
// interface: scripts depend on them.
package exit

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"syscall"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/cluster/config"
	"github.com/tae/tae/internal/cluster/p2p"
	"github.com/tae/tae/internal/sdk/armor"
	"github.com/tae/tae/protocol"
)

// The exit codes, which Table explains.
const (
	OK             = 0
	Generic        = 1
	Usage          = 2
	Input          = 3
	Config         = 4
	Quorum         = 10
	Denied         = 11
	Authentication = 12
	Epoch          = 13
	Throttled      = 14
	Version        = 15
	Dispute        = 16
	Partial        = 20
	Interrupted    = 130
)

// An Error carries an exit code of its own.
type Error struct {
	Code int
	Err  error
}

func (e *Error) Error() string { return e.Err.Error() }
func (e *Error) Unwrap() error { return e.Err }

// With gives err an exit code.
func With(code int, err error) error {
	if err == nil {
		return nil
	}
	return &Error{code, err}
}

// Code is the exit code of err.
func Code(err error) int {
	var own *Error
	if err == nil {
		return OK
	}
	if errors.As(err, &own) {
		return own.Code
	}
	for _, c := range []struct {
		is   error
		code int
	}{
		{context.Canceled, Interrupted},
		{config.ErrConfig, Config},
		{p2p.ErrConfig, Config},
		{protocol.ErrName, Usage},
		{syscall.EADDRINUSE, Input},
		{client.ErrDispute, Dispute},
		{client.ErrSpent, Denied},
		{client.ErrQuota, Denied},
		{client.ErrAuthentication, Authentication},
		{client.ErrVersion, Version},
		{client.ErrDenied, Denied},
		{client.ErrUnknownKeyset, Epoch},
		{client.ErrEpoch, Epoch},
		{client.ErrBusy, Throttled},
		{client.ErrQuorum, Quorum},
		{client.ErrNotObject, Input},
		{client.ErrTooLarge, Input},
		{client.ErrStream, Input},
		{client.ErrChanged, Input},
		{client.ErrInput, Input},
		{protocol.ErrToken, Input},
		{client.ErrList, Input},
		{client.ErrFewAnswers, Quorum},
		{client.ErrFewNodes, Version},
		{armor.ErrArmor, Input},
	} {
		if errors.Is(err, c.is) {
			return c.code
		}
	}
	var path *fs.PathError
	var link *os.LinkError // of os.Rename and os.Link
	if errors.As(err, &path) || errors.As(err, &link) {
		return Input
	}
	return Generic
}
