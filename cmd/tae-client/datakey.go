package main

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/tae/tae/client"
	"github.com/tae/tae/cmd/tae-client/internal/app"
	"github.com/tae/tae/cmd/tae-client/internal/output"
	"github.com/tae/tae/internal/cli"
	"github.com/tae/tae/internal/cli/exit"
	"github.com/tae/tae/internal/sdk/armor"
)

// dataKeyFlags are the flags of the datakey command.
type dataKeyFlags struct {
	aad         app.AADFlags
	bits        int
	output      string
	wrapped     string
	wrappedOnly bool
	armored     bool
	json        bool
}

func dataKeyCommand(g *app.Global) *cobra.Command {
	f := &dataKeyFlags{}
	c := &cobra.Command{
		Use:   "datakey {-o FILE | --json | --wrapped-only}",
		Short: "Generate a data key for envelope encryption",
		Long: `Generate a random data key and wrap it under the keyset. Encrypt data with the plaintext
key and store the wrapped key next to the data; "tae-client decrypt" unwraps it.

The plaintext key goes to -o (mode 0600), the wrapped key to --wrapped or standard output.
--json writes both as base64 in one object, and --wrapped-only omits the plaintext key.
A plaintext key is written to a terminal only with -o -. An existing file is never
replaced, since it may be the only copy of another key; a FIFO is written directly.`,
		Example: `  tae-client datakey --aad disk7 -o key.bin --wrapped key.tae
  tae-client datakey --aad disk8 --wrapped-only -o disk8.tae
  tae-client decrypt --aad disk7 -o key.bin key.tae`,
		Args: cli.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			if err := f.check(cli.IsTerminal(c.OutOrStdout())); err != nil {
				return exit.With(exit.Usage, err)
			}
			aad, err := f.aad.Read()
			if err != nil {
				return err
			}
			out, wrappedOut, err := f.targets(c, g)
			if err != nil {
				return err
			}
			cl, err := g.Open(c.Context())
			if err != nil {
				return err
			}
			defer cl.Close()
			d, err := cl.Keyset(g.Keyset).DataKey(c.Context(), f.bits/8, aad)
			if err != nil {
				return err
			}
			defer d.Wipe()
			if len(d.Wrapped) > client.WrappedKeyLimit {
				cli.Warnf(c.ErrOrStderr(), "the wrapped key has %d bytes, since every object of keyset %s carries a tag per key; common envelope formats take at most %d",
					len(d.Wrapped), g.Keyset, client.WrappedKeyLimit)
			}
			return f.write(out, wrappedOut, g.Keyset, d)
		},
	}
	f.aad.Add(c)
	c.Flags().IntVar(&f.bits, "bits", 256, "key size in bits: 128, 256 or 512")
	c.Flags().StringVarP(&f.output, "output", "o", "", "file for the plaintext key, or for the output of --json or --wrapped-only")
	c.Flags().StringVar(&f.wrapped, "wrapped", "", "file for the wrapped key (default: standard output)")
	c.Flags().BoolVar(&f.wrappedOnly, "wrapped-only", false, "output only the wrapped key")
	c.Flags().BoolVar(&f.armored, "armor", false, "write the wrapped key as ASCII-armored text")
	c.Flags().BoolVar(&f.json, "json", false, "print one JSON object")
	cli.Values(c, "bits", "128", "256", "512")
	c.MarkFlagsMutuallyExclusive("json", "wrapped")
	c.MarkFlagsMutuallyExclusive("json", "armor")
	c.MarkFlagsMutuallyExclusive("wrapped-only", "wrapped")
	return c
}

// check refuses, before a key is made, what would lose the key or show it by accident.
func (f *dataKeyFlags) check(terminal bool) error {
	switch {
	case f.bits != 128 && f.bits != 256 && f.bits != 512:
		return errors.New("--bits must be 128, 256 or 512")
	case f.json && !f.wrappedOnly && f.output == "" && terminal:
		return errors.New("the key would be shown on a terminal; use -o FILE, --wrapped-only, or -o - to print it anyway")
	case f.json:
		return absent(f.output)
	case !f.wrappedOnly && f.output == "":
		return errors.New("choose an output for the plaintext key: -o FILE or --json, or --wrapped-only to omit it")
	case !f.wrappedOnly && f.output == "-" && (f.wrapped == "" || f.wrapped == "-"):
		return errors.New("with the key on standard output, give --wrapped FILE for the wrapped key")
	case !f.wrappedOnly && f.output != "" && filepath.Clean(f.output) == filepath.Clean(f.wrapped):
		return errors.New("-o and --wrapped name the same file: the wrapped key would be lost")
	case !f.armored && terminal && (f.wrappedOnly && f.output == "" || !f.wrappedOnly && f.wrapped == ""):
		return errors.New("refusing to write the binary wrapped key to a terminal; use a file, or --armor")
	}
	return errors.Join(absent(f.output), absent(f.wrapped))
}

// targets returns the destinations of -o and, if it is written separately, of the wrapped key.
func (f *dataKeyFlags) targets(c *cobra.Command, g *app.Global) (out, wrappedOut *output.Target, err error) {
	if out, err = g.Output(c, f.output); err != nil || f.json || f.wrappedOnly {
		return out, nil, err
	}
	if wrappedOut, err = g.Output(c, f.wrapped); err == nil && out.Same(wrappedOut) {
		err = exit.With(exit.Usage, errors.New("the plaintext key and the wrapped key would go to the same stream; give --wrapped another file"))
	}
	return out, wrappedOut, err
}

// absent returns an error if a file exists, which may be the only copy of another key.
func absent(name string) error {
	if name == "" || name == "-" {
		return nil
	}
	if info, err := os.Stat(name); err == nil && info.Mode()&(os.ModeNamedPipe|os.ModeCharDevice) != 0 {
		return nil // these store no key
	}
	if _, err := os.Lstat(name); err == nil {
		return fmt.Errorf("%s exists, and may be the only copy of another key; name another file, or remove it", name)
	}
	return nil
}

// dataKeyOutput is what --json prints.
type dataKeyOutput struct {
	SchemaVersion int    `json:"schema_version"`
	Keyset        string `json:"keyset"`
	Bits          int    `json:"bits"`
	Plaintext     []byte `json:"plaintext,omitempty"`
	Wrapped       []byte `json:"wrapped"`
}

func (f *dataKeyFlags) write(out, wrappedOut *output.Target, keyset string, d *client.DataKey) error {
	if f.json {
		o := dataKeyOutput{SchemaVersion: 1, Keyset: keyset, Bits: f.bits, Wrapped: d.Wrapped}
		if !f.wrappedOnly {
			o.Plaintext = d.ExposeKey()
		}
		return out.CreateSecret(func(w io.Writer) error { return cli.PrintJSON(w, o) })
	}
	wrapped := func(w io.Writer) error { return f.writeWrapped(w, d.Wrapped) }
	if f.wrappedOnly {
		return out.CreateSecret(wrapped)
	}
	// Write the wrapped key first: if only the plaintext key were stored, its loss would
	// lose the data.
	if err := wrappedOut.CreateSecret(wrapped); err != nil {
		return err
	}
	return out.CreateSecret(func(w io.Writer) error {
		_, err := w.Write(d.ExposeKey())
		return err
	})
}

func (f *dataKeyFlags) writeWrapped(w io.Writer, b []byte) error {
	if !f.armored {
		_, err := w.Write(b)
		return err
	}
	a := armor.NewWriter(w)
	if _, err := io.Copy(a, bytes.NewReader(b)); err != nil {
		return err
	}
	return a.Close()
}
