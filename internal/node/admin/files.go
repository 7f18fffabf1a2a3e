package admin

import (
	"context"
	"net/http"
	"time"
)

// A FileCheck is the result of a running node's attempt to read its configuration.
type FileCheck struct {
	Error  string   `json:"error,omitempty"`  // why it cannot put the files in force
	Denied []string `json:"denied,omitempty"` // the files that it may not read
	User   string   `json:"user"`             // as whom it runs
	// NotLoaded is set if node.yaml differs from the settings in force.
	NotLoaded *ChangedSettings `json:"not_loaded,omitempty"`
}

// ChangedSettings are those of node.yaml that await a restart.
type ChangedSettings struct {
	Names []string  `json:"names"`
	Since time.Time `json:"since"` // when the file began to differ
}

// CheckFiles has the node that runs in dir read its configuration, without applying it.
func CheckFiles(ctx context.Context, dir string) (*FileCheck, error) {
	return ask[FileCheck](ctx, dir, http.MethodGet, "/files", nil)
}
