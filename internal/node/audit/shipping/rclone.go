package shipping

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

// exitNoDirectory is rclone's exit code for a directory that does not exist.
const exitNoDirectory = 3

// logSettings begin the names of the variables with which rclone would report elsewhere or less, or refuse --log-level.
var logSettings = []string{"RCLONE_LOG_", "RCLONE_SYSLOG", "RCLONE_DUMP", "RCLONE_QUIET=", "RCLONE_VERBOSE=", "RCLONE_PROGRESS=", "RCLONE_USE_JSON_LOG="}

type rclone struct {
	program string
	root    string // ends with a colon or a slash
	log     io.Writer
}

// Rclone returns the Remote at a path in rclone's notation. Its warnings and errors go to log.
func Rclone(remote string, log io.Writer) (Remote, error) {
	// rclone would fill a local directory of that name, and those lines would count as shipped.
	if !namesRemote(remote) && !filepath.IsAbs(remote) {
		return nil, fmt.Errorf("%q is not a remote; write NAME:PATH, such as audit:n1, or an absolute path for a mounted disk", remote)
	}
	program, err := exec.LookPath("rclone")
	if err != nil {
		return nil, fmt.Errorf("shipping needs rclone: %w", err)
	}
	if !strings.HasSuffix(remote, ":") && !strings.HasSuffix(remote, "/") {
		remote += "/" // or SeaweedFS answers for the folder as if it were an object
	}
	return &rclone{program: program, root: remote, log: log}, nil
}

// namesRemote follows rclone: a remote's name has no slash, and ends with a colon, or with a comma before its options.
func namesRemote(path string) bool {
	return strings.Contains(path, ":") && !strings.ContainsAny(path[:strings.IndexAny(path, ":,")], `/\`)
}

func (r *rclone) command(ctx context.Context, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, r.program, args...)
	cmd.Env = slices.DeleteFunc(os.Environ(), func(variable string) bool {
		return slices.ContainsFunc(logSettings, func(prefix string) bool { return strings.HasPrefix(variable, prefix) })
	})
	// A key that may only add objects can neither create the bucket, which rclone would try first, nor
	// look at the object afterwards. The server verifies the checksum that is sent with it.
	cmd.Env = append(cmd.Env, "RCLONE_S3_NO_CHECK_BUCKET=true", "RCLONE_GCS_NO_CHECK_BUCKET=true", "RCLONE_S3_NO_HEAD=true")
	return cmd
}

// Upload does not rely on the exit code, which is 0 also if a setting has made rclone skip the file.
func (r *rclone) Upload(ctx context.Context, dir, name string) error {
	var messages bytes.Buffer
	cmd := r.command(ctx, "copy", "--immutable", "--checksum", "--no-traverse", "--use-json-log", "--log-level=INFO", "--stats=0", "--", dir, r.root)
	cmd.Stdout, cmd.Stderr = r.log, &messages
	err := cmd.Run()
	copied := reportsCopy(messages.String(), name, r.log)
	if err != nil {
		return fmt.Errorf("rclone: %w; the next shipment tries again", err)
	}
	if copied {
		return nil
	}
	// An interrupted shipment may have uploaded the object already.
	ours, err := os.ReadFile(filepath.Join(dir, name))
	if err != nil {
		return err
	}
	theirs, err := r.command(ctx, "cat", "--", r.root+name).Output()
	if err != nil || !bytes.Equal(ours, theirs) {
		return fmt.Errorf("rclone did not upload %s; unset the RCLONE_ variables that skip files, such as filters and RCLONE_DRY_RUN", name)
	}
	return nil
}

// reportsCopy reports whether rclone's messages name the transfer of an object. It passes on those that
// rclone prints by default.
func reportsCopy(messages, object string, log io.Writer) (copied bool) {
	for line := range strings.Lines(messages) {
		var m struct{ Level, Msg, Object string }
		switch err := json.Unmarshal([]byte(line), &m); {
		case err != nil:
			fmt.Fprint(log, line)
		case m.Level != "info":
			fmt.Fprintln(log, "rclone:", strings.TrimSpace(m.Msg))
		case m.Object == object && strings.Contains(m.Msg, "Copied ("):
			copied = true
		}
	}
	return copied
}

// HasLost looks only at storage with real directories. In a bucket, a folder ends when its last object expires.
func (r *rclone) HasLost(ctx context.Context, folder string) (bool, error) {
	var backend struct {
		Features struct{ BucketBased, CanHaveEmptyDirectories bool }
	}
	var messages bytes.Buffer
	cmd := r.command(ctx, "backend", "features", "--", r.root)
	cmd.Stderr = &messages
	description, err := cmd.Output()
	if err == nil {
		err = json.Unmarshal(description, &backend)
	}
	if err != nil {
		fmt.Fprint(r.log, messages.String())
		return false, fmt.Errorf("rclone backend features: %w; the next shipment tries again", err)
	}
	if backend.Features.BucketBased || !backend.Features.CanHaveEmptyDirectories {
		return false, nil
	}
	folders, err := r.command(ctx, "lsf", "--dirs-only", "--dir-slash=false", "--format=p", "--", r.root).Output()
	if err != nil { // an account that may only add files cannot list, and the upload reports any other fault
		var failure *exec.ExitError
		return errors.As(err, &failure) && failure.ExitCode() == exitNoDirectory, nil
	}
	return !slices.Contains(strings.Split(string(folders), "\n"), folder), nil
}
