package main

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"github.com/tae/tae/client"
	"github.com/tae/tae/internal/armor"
	"github.com/tae/tae/internal/cli"
	"github.com/tae/tae/internal/config"
	"github.com/tae/tae/internal/exit"
	"github.com/tae/tae/internal/output"
	"github.com/tae/tae/protocol"
)

// decryptFlags are the flags of the decrypt command.
type decryptFlags struct {
	aad       aadFlags
	output    string
	anyKeyset bool

	layered bool // the input, once its header is read
}

func decryptCommand(g *global) *cobra.Command {
	f := &decryptFlags{}
	c := &cobra.Command{
		Use:   "decrypt [FILE]",
		Short: "Decrypt a file or standard input",
		Long: `Decrypt a file or standard input, binary or armored, in constant memory. The client that
encrypted the object is printed on standard error.

With -o a regular file appears only when the whole object is authenticated. Standard
output, devices and FIFOs receive plaintext before that: discard it unless the exit code
is 0. The client's key, configuration, cluster file and --aad-file are never replaced.

An object of another keyset than the selected one is refused. --any-keyset accepts every
keyset that this client may use; do not pass it where the keyset separates tenants.`,
		Example: "  tae-client decrypt --aad backups/2026 -o backup.tar backup.tae\n  tae-client decrypt < backup.tae | tar x",
		Args:    optionalInput,
		RunE:    func(c *cobra.Command, args []string) error { return f.run(c, g, args) },
	}
	f.aad.add(c)
	c.Flags().StringVarP(&f.output, "output", "o", "", "output file, written atomically once authenticated (default: standard output)")
	c.Flags().BoolVar(&f.anyKeyset, "any-keyset", false, "use the keyset in the object's header")
	return c
}

func (f *decryptFlags) run(c *cobra.Command, g *global, args []string) error {
	if f.anyKeyset && c.Flags().Changed("keyset") {
		return exit.With(exit.Usage, errors.New("--keyset and --any-keyset cannot be used together"))
	}
	aad, err := f.aad.read()
	if err != nil {
		return err
	}
	in, err := openInput(args)
	if err != nil {
		return err
	}
	defer in.Close()
	out, err := g.output(c, f.output, output.Input(in).Replaceable())
	if err != nil {
		return err
	}
	src, err := armor.Detect(bufio.NewReaderSize(onlyReader{in}, 64<<10))
	if err != nil {
		return exit.With(exit.Input, err)
	}
	cl, err := g.open(c.Context())
	if err != nil {
		return err
	}
	defer cl.Close()
	defer showProgress(c, in, f.output)()
	var author [32]byte
	err = out.WriteSecret(output.Pipelined(func(w io.Writer) error {
		if f.output == "" && cli.IsTerminal(w) {
			w = textOnly{w}
		}
		r, err := f.open(c, cl, g.keyset, src, aad)
		if err != nil {
			return err
		}
		_, err = io.CopyBuffer(onlyWriter{w}, onlyReader{r}, make([]byte, 64<<10))
		author = r.Author()
		return errors.Join(err, r.Close())
	}))
	if err != nil {
		if err = f.aad.explain(err, aad); f.layered && errors.Is(err, client.ErrAuthentication) {
			err = fmt.Errorf("%w\nhint: if this layered object was rotated while it was cut into parts, `tae-client repair` restores it", err)
		}
		return err
	}
	fmt.Fprintln(cli.Notes(c), "encrypted by", authorText(cl, author))
	return nil
}

// open starts to decrypt src under keyset, or with --any-keyset under its own.
func (f *decryptFlags) open(c *cobra.Command, cl *client.Client, keyset string, src io.Reader, aad []byte) (*client.Reader, error) {
	var header bytes.Buffer
	info, err := client.Inspect(io.TeeReader(src, &header))
	if err != nil {
		return nil, err
	}
	f.layered = info.Mode == protocol.ModeLayered.String()
	if f.anyKeyset {
		if keyset, err = keysetName(c.Context(), cl, info.Keyset); err != nil {
			return nil, err
		}
		fmt.Fprintln(cli.Notes(c), "using keyset", keyset)
	}
	r, err := cl.Keyset(keyset).DecryptReader(c.Context(), io.MultiReader(&header, src), aad)
	return r, explainKeyset(c.Context(), cl, err, keyset, info.Keyset)
}

// authorText returns the name and public key of an author.
func authorText(cl *client.Client, author [32]byte) string {
	key := config.PublicKey(author).String()
	if name := cl.NameOf(author); name != "" {
		return name + ", " + key
	}
	return key + ", which the cluster file does not name"
}

// textOnly refuses to write binary data to a terminal.
type textOnly struct{ w io.Writer }

func (t textOnly) Write(p []byte) (int, error) {
	control := func(r rune) bool { return r < 0x20 && r != '\n' && r != '\r' && r != '\t' || r == 0x7f }
	if bytes.ContainsFunc(p, control) || !utf8.Valid(wholeCharacters(p)) {
		return 0, exit.With(exit.Usage, errors.New("refusing to write binary plaintext to a terminal; use -o FILE, or force it with -o -"))
	}
	return t.w.Write(p)
}

// wholeCharacters returns p without the parts of characters at its ends, which belong to other
// writes.
func wholeCharacters(p []byte) []byte {
	for i := 1; i < utf8.UTFMax && len(p) > 0 && !utf8.RuneStart(p[0]); i++ {
		p = p[1:]
	}
	for i := 1; i < utf8.UTFMax; i++ {
		if r, size := utf8.DecodeLastRune(p); r != utf8.RuneError || size != 1 {
			break
		}
		p = p[:len(p)-1]
	}
	return p
}
