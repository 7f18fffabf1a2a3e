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
	"github.com/tae/tae/internal/base/atomicfile"
	"github.com/tae/tae/internal/cli"
	"github.com/tae/tae/internal/cli/exit"
	"github.com/tae/tae/internal/sdk/filestore"
	"github.com/tae/tae/internal/sdk/rotator"
	"github.com/tae/tae/protocol"
)

// tokenSuffix is the end of the names of token files.
const tokenSuffix = ".token"

// saveToken writes a token to its own file, which only its owner can read. It replaces that of
// a run that was interrupted, but not that of another object with the same name.
func (r *rotateRun) saveToken(ctx context.Context, name string, token []byte) error {
	t, err := protocol.ParseToken(token)
	if err != nil {
		return err
	}
	token = t.AppendChecked(nil)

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
	var keep, complete, damaged, newTimes bool
	c := &cobra.Command{
		Use:   "apply TOKEN FILE",
		Short: "Apply a token of rotate --token-only to its object",
		Long: `Apply a token to the object it was generated for, without contacting a node. An object
that is already rotated is left unchanged, and any other object is refused. So is a damaged
token, and a file that is not whole or may still be written. The token is secret and is
removed afterwards. For many objects, use "tae-client token".`,
		Args: cli.ArgsBetween(2, 2, "the token's file and the object's"),
		RunE: func(c *cobra.Command, args []string) error {
			token, err := readToken(args[0])
			if err != nil {
				return err
			}
			o := rotator.Options{Complete: func(string) bool { return complete }, Damaged: func(string) bool { return damaged }}
			file := filestore.OfFiles(args[1])
			file.NewTimes = newTimes
			changed, err := rotator.ApplyToken(c.Context(), file, args[1], token, o)
			if errors.Is(err, protocol.ErrToken) {
				return fmt.Errorf("%s: %w", args[0], err)
			}
			if errors.Is(err, filestore.ErrUnfinished) {
				return exit.With(exit.Partial, fmt.Errorf("%s: %w", args[1], err))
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
	c.Flags().BoolVar(&complete, "complete", false, "rotate the file even if it may still be written, looks like the first part of an older object, or is a sealed header without a body")
	c.Flags().BoolVar(&damaged, "damaged", false, "rotate the file although its trailer is missing or wrong, to save what is left of it")
	c.Flags().BoolVar(&newTimes, "new-times", false, newTimesUsage)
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
