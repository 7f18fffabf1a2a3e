package rotatecmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"github.com/tae/tae/client"
	"github.com/tae/tae/cmd/tae-client/internal/app"
	"github.com/tae/tae/internal/base/atomicfile"
	"github.com/tae/tae/internal/cli"
	"github.com/tae/tae/internal/cli/exit"
	"github.com/tae/tae/internal/sdk/inner"
	"github.com/tae/tae/protocol"
)

// tokenSuffix is the end of the names of token files.
const tokenSuffix = ".token"

// The values of --token-version.
const (
	plainTokens   = 1
	checkedTokens = 2
)

func (r *rotateRun) checkTokenVersion(c *cobra.Command, _ []string) error {
	if r.tokenDir == "" {
		return app.RejectFlags(c, "requires --token-only", "token-version")
	}
	if r.tokenVersion != plainTokens && r.tokenVersion != checkedTokens {
		return exit.With(exit.Usage, errors.New("--token-version must be 1 or 2"))
	}
	return nil
}

// saveToken writes a token to its own file, which only its owner can read. It replaces that of
// a run that was interrupted, but not that of another object with the same name.
func (r *rotateRun) saveToken(ctx context.Context, name string, token []byte) error {
	if r.tokenVersion == checkedTokens {
		t, err := protocol.ParseToken(token)
		if err != nil {
			return err
		}
		token = t.AppendChecked(nil)
	}
	file := filepath.Join(r.tokenDir, strings.ReplaceAll(filepath.ToSlash(filepath.Clean(name)), "/", "%2F")+tokenSuffix)
	there, err := readToken(file)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err == nil && !sameObject(there, token) {
		return exit.With(exit.Input, fmt.Errorf("%s is there already, and for another object or an earlier state of it: apply or remove it, or name another directory", file))
	}
	return atomicfile.WriteBytes(file, token, atomicfile.Options{Secret: true, Precommit: ctx.Err})
}

// sameObject reports whether two tokens are for the same object in the same state.
func sameObject(a, b []byte) bool {
	x, errX := protocol.ParseToken(a)
	y, errY := protocol.ParseToken(b)
	return errX == nil && errY == nil && x.Old == y.Old
}

func rotateApplyCommand() *cobra.Command {
	var keep, complete bool
	c := &cobra.Command{
		Use:   "apply TOKEN FILE",
		Short: "Apply a token of rotate --token-only to its object",
		Long: `Apply a token to the object it was generated for, without contacting a node. An object
that is already rotated is left unchanged, and any other object is refused. So is a damaged
token, and a file that may be only the first part of an object. The token is secret and is
removed afterwards. For many objects, use "tae-client token".`,
		Args: cli.ArgsBetween(2, 2, "the token's file and the object's"),
		RunE: func(c *cobra.Command, args []string) error {
			token, err := readToken(args[0])
			if err != nil {
				return err
			}
			file := client.NewFiles(args[1])
			inner.Of(file).Complete = func(string) bool { return complete }
			changed, err := client.ApplyToken(c.Context(), file, args[1], token)
			if errors.Is(err, protocol.ErrToken) {
				return fmt.Errorf("%s: %w", args[0], err)
			}
			if why, skipped := errors.AsType[*client.SkipError](err); skipped && why.AtRisk {
				return fmt.Errorf("%s: %w", args[1], err)
			}
			if err != nil {
				return err
			}
			text := "moved"
			if !changed {
				text = "had moved already"
			}
			fmt.Fprintf(c.OutOrStdout(), "%s: %s\n", args[1], text)
			if keep {
				return nil
			}
			return os.Remove(args[0])
		},
	}
	c.Flags().BoolVar(&keep, "keep-token", false, "do not remove the token")
	c.Flags().BoolVar(&complete, "complete", false, "rotate the file even if it looks like the first part of an object or an unfinished upload, or is a sealed header without a body")
	return c
}

// maxToken is larger than any token; the largest has 20,000 tags.
const maxToken = 1 << 20

func readToken(name string) ([]byte, error) {
	f, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	b, err := io.ReadAll(io.LimitReader(f, maxToken+1))
	if err == nil && len(b) > maxToken {
		err = &fs.PathError{Op: "read", Path: name, Err: errors.New("too long for a token")}
	}
	return b, err
}
