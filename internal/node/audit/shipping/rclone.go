package shipping

import (
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// Rclone returns the Upload to a path in rclone's notation. Its messages go to log.
func Rclone(remote string, log io.Writer) (Upload, error) {
	// rclone would fill a local directory of that name, and those lines would count as shipped.
	if !strings.Contains(remote, ":") && !filepath.IsAbs(remote) {
		return nil, fmt.Errorf("%q is not a remote; write %q, or an absolute path for a mounted disk", remote, remote+":")
	}
	program, err := exec.LookPath("rclone")
	if err != nil {
		return nil, fmt.Errorf("shipping needs rclone: %w", err)
	}
	if !strings.HasSuffix(remote, ":") && !strings.HasSuffix(remote, "/") {
		remote += "/" // or SeaweedFS answers for the folder as if it were an object
	}
	return func(ctx context.Context, dir string) error {
		cmd := exec.CommandContext(ctx, program, "copy", "--immutable", "--checksum", "--no-traverse", "--", dir, remote)
		// A key that may only add objects cannot create the bucket, which rclone would try first.
		cmd.Env = append(os.Environ(), "RCLONE_S3_NO_CHECK_BUCKET=true", "RCLONE_GCS_NO_CHECK_BUCKET=true")
		cmd.Stdout, cmd.Stderr = log, log
		if err := cmd.Run(); err != nil {
			return fmt.Errorf("rclone: %w; the next shipment tries again", err)
		}
		return nil
	}, nil
}
