package admin

import (
	"encoding/json"
	"errors"
	"net/http"
	"time"

	"github.com/tae/tae/dprf"
	"github.com/tae/tae/protocol"
)

// Errors of administration.
var (
	ErrUnknownKeyset = errors.New("no such keyset")
	ErrNameTaken     = errors.New("a keyset with this name already exists")
	ErrUsage         = errors.New("invalid keyset parameters")
)

// ErrNotCounted says that a node has not signed an access file, since the other members approve without it.
var ErrNotCounted = errors.New("this node's approval would not count")

// ErrNotRunning: no node is running in the directory.
var ErrNotRunning = errors.New("no node is running in this directory")

// adminError is an error as it is sent over the socket. By its kind the command chooses
// the exit code.
type adminError struct {
	Kind string `json:"kind"`
	Text string `json:"error"`
}

var adminKinds = map[string]error{"unknown": ErrUnknownKeyset, "taken": ErrNameTaken, "threshold": dprf.ErrThreshold, "keys": dprf.ErrTooManyKeys, "name": protocol.ErrName, "usage": ErrUsage, "uncounted": ErrNotCounted}

// An Error is an error that the node reported to its operator.
type Error struct {
	Text string
	Kind error // a sentinel, or nil
}

func (e *Error) Error() string { return e.Text }

func (e *Error) Unwrap() error { return e.Kind }

// replyTimeout bounds the writing of a response. The work before it may take longer, since some
// requests ask all members about every keyset.
const replyTimeout = time.Minute

// Reply writes a result or an error in the form that this package's client reads.
func Reply(w http.ResponseWriter, v any, err error) {
	_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(replyTimeout))
	w.Header().Set("Content-Type", "application/json")
	if err != nil {
		w.WriteHeader(http.StatusBadRequest)
		v = encodeError(err)
	}
	_ = json.NewEncoder(w).Encode(v)
}

func encodeError(err error) *adminError {
	e := &adminError{Text: err.Error()}
	for name, sentinel := range adminKinds {
		if errors.Is(err, sentinel) {
			e.Kind = name
		}
	}
	return e
}
