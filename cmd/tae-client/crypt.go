package main

import (
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/armor"
	"github.com/tae/tae/internal/cli"
	"github.com/tae/tae/internal/config"
	"github.com/tae/tae/internal/exit"
	"github.com/tae/tae/internal/output"
)

// openInput opens the input file, or standard input.
func openInput(args []string) (*os.File, error) {
	if len(args) == 0 || args[0] == "-" {
		return os.Stdin, nil
	}
	f, err := os.Open(args[0])
	if err != nil {
		return nil, err
	}
	if info, err := f.Stat(); err == nil && info.IsDir() {
		f.Close()
		return nil, exit.With(exit.Input, fmt.Errorf("%s is a directory", args[0]))
	}
	return f, nil
}

// settle is how long to wait after the end of a pipe for a signal that may have caused
// it, and that is sent to one process of the pipeline after the other.
const settle = 50 * time.Millisecond

// wholeInput returns a reader of in that fails if the input pipe ends because a signal
// ends the whole pipeline. Otherwise half of the data would pass for all. The signal may
// be noticed only a moment after the end of the pipe; see settle. A pipe that has ended
// before the command begins to read, as that of echo has, is not waited for.
func wholeInput(ctx context.Context, in io.Reader) io.Reader {
	if f, ok := in.(*os.File); ok {
		if info, err := f.Stat(); err == nil && info.Mode().IsRegular() {
			return in
		}
		if hungUp(f) {
			return pipeInput{ctx, in, 0}
		}
	}
	return pipeInput{ctx, in, settle}
}

type pipeInput struct {
	ctx    context.Context
	in     io.Reader
	settle time.Duration
}

func (p pipeInput) Read(b []byte) (int, error) {
	n, err := p.in.Read(b)
	if err == io.EOF {
		noticeSignals(p.ctx)
		select {
		case <-p.ctx.Done():
		case <-time.After(p.settle):
		}
		if err := p.ctx.Err(); err != nil {
			return n, err
		}
	}
	return n, err
}

func encryptCommand(g *global) *cobra.Command {
	var aad aadFlags
	var outName string
	var armored, crossChecked bool
	var mode string
	c := &cobra.Command{
		Use:   "encrypt [FILE]",
		Short: "Encrypt a file or standard input",
		Long: `Encrypt a file or standard input of any length, in constant memory.

With -o the file appears only when it is complete. A replaced file keeps its permissions;
the client's key, configuration, cluster file and --aad-file are never replaced. Devices
and FIFOs are written directly. Use -o - to write binary output to a terminal.

A regular file encrypted to a regular file with -o becomes a "file" object, whose header
commits to all of it. Anything else becomes a "pipe" object, which is signed at its end.

A producer that fails closes its pipe like one that succeeds, and the partial input is
encrypted. In scripts, use "set -o pipefail" and discard the output on any failure.

--mode selects how the object is re-encrypted under a new epoch (see docs/uae.md):
  layered  hides the number of rotations; 32 bytes per rotation that the keyset allows
  sealed   smaller; reveals that the object was rotated
  lattice  very many rotations; needs tamper-free storage, and decryptions are counted
  recrypt  very many rotations; slow
The last two read the input twice, and buffer a pipe in an encrypted temporary file.`,
		Example: "  tae-client encrypt --aad backups/2026 -o backup.tae backup.tar\n  tar c . | tae-client encrypt > backup.tae",
		Args:    optionalInput,
		RunE: func(c *cobra.Command, args []string) error {
			if outName == "" && !armored && cli.IsTerminal(c.OutOrStdout()) {
				return exit.With(exit.Usage, errors.New("refusing to write binary output to a terminal; use -o FILE or --armor, or force it with -o -"))
			}
			ad, err := aad.read()
			if err != nil {
				return err
			}
			in, err := openInput(args)
			if err != nil {
				return err
			}
			defer in.Close()
			if err := aad.checkSeparate(in); err != nil {
				return err
			}
			out, err := g.output(c, outName, output.Input(in).Replaceable())
			if err != nil {
				return err
			}
			cl, err := g.open(c.Context(), client.WithLogger(slog.New(warningHandler{out: c.ErrOrStderr()})))
			if err != nil {
				return err
			}
			defer cl.Close()
			k := cl.Keyset(g.keyset)
			if crossChecked {
				k = k.CrossChecked()
			}
			if mode != "" {
				if k, err = k.WithMode(mode); err != nil {
					return exit.With(exit.Usage, err)
				}
			}
			defer showProgress(c, in, outName)()
			return encrypt(c.Context(), k, wholeInput(c.Context(), in), out, armored, ad)
		},
	}
	aad.add(c)
	c.Flags().StringVarP(&outName, "output", "o", "", "output file, written atomically (default: standard output)")
	c.Flags().BoolVar(&armored, "armor", false, "write ASCII-armored text")
	c.Flags().StringVar(&mode, "mode", "", "rotation mode: sealed, layered, lattice or recrypt (default: layered if the keyset offers it)")
	cli.Values(c, "mode", "sealed", "layered", "lattice", "recrypt")
	c.Flags().BoolVar(&crossChecked, "cross-check", false, "compare the responses of 2t-1 nodes, so that a faulty node cannot make the object undecryptable")
	return c
}

func encrypt(ctx context.Context, k *client.Keyset, in io.Reader, out *output.Target, armored bool, aad []byte) error {
	return out.Write(output.Pipelined(func(w io.Writer) error {
		// The header of the file form is made last. If the nodes have another epoch by then,
		// the input has to be read again.
		if _, again := in.(io.Seeker); armored || !again || !out.Atomic() {
			return encryptPipe(ctx, k, w, in, armored, aad)
		}
		return k.EncryptFile(ctx, w.(client.File), in, aad)
	}))
}

func encryptPipe(ctx context.Context, k *client.Keyset, out io.Writer, in io.Reader, armored bool, aad []byte) error {
	finish := func() error { return nil }
	if armored {
		a := armor.NewWriter(out)
		out, finish = a, a.Close
	}
	w := k.EncryptWriter(ctx, out, aad)
	defer w.Abort()
	// The size of the first read does not change the result, but its data protect the
	// secret against bad randomness.
	if _, err := io.CopyBuffer(onlyWriter{w}, in, make([]byte, 64<<10)); err != nil {
		return err
	}
	if err := w.Close(); err != nil {
		return err
	}
	return finish()
}

// onlyWriter and onlyReader hide other methods from io.Copy, so that it uses the buffer.
type onlyWriter struct{ io.Writer }
type onlyReader struct{ io.Reader }

func keygenCommand() *cobra.Command {
	var outName string
	c := &cobra.Command{
		Use:     "keygen -o FILE",
		Short:   "Generate a client key and print its public key",
		Long:    "Generate a client key, write it to a new file with mode 0600, and print the public key.\nAdd that key under \"clients\" in the cluster file. An existing file is never replaced.",
		Example: "  tae-client keygen -o client.key",
		Args:    cli.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			if outName == "" {
				return exit.With(exit.Usage, errors.New("-o FILE is required: the key is written nowhere else"))
			}
			pub, key, err := ed25519.GenerateKey(nil)
			if err != nil {
				return err
			}
			if err := config.SaveClientKey(outName, key); err != nil {
				return err
			}
			_, err = fmt.Fprintln(c.OutOrStdout(), config.PublicKey(pub))
			return err
		},
	}
	c.Flags().StringVarP(&outName, "output", "o", "", "file for the private key")
	return c
}
