package app

import (
	"fmt"
	"strings"

	"github.com/spf13/pflag"

	"github.com/tae/tae/client"
	"github.com/tae/tae/protocol"
)

// maxKeysets bounds a KeysetList, since an object of an unknown keyset costs a lookup of each.
const maxKeysets = 16

// A KeysetList is the value of a flag that takes comma-separated names of keysets, repeatedly.
type KeysetList []string

func (l *KeysetList) String() string { return strings.Join(*l, ",") }
func (l *KeysetList) Type() string   { return "strings" }

func (l *KeysetList) Set(text string) error {
	for _, name := range TrimNames(strings.Split(text, ",")) {
		if err := protocol.CheckName(name); err != nil {
			return err
		}
		*l = append(*l, name)
	}
	if len(*l) > maxKeysets {
		return fmt.Errorf("list at most %d keysets", maxKeysets)
	}
	return nil
}

// AddAlsoDecrypt adds --also-decrypt, for a command that gets its handles from Handle.
func (g *Global) AddAlsoDecrypt(flags *pflag.FlagSet) {
	flags.Var(&g.AlsoDecrypt, "also-decrypt", fmt.Sprintf("while data moves between keysets: also accept the objects of these `KEYSETS`, at most %d", maxKeysets))
}

// Handle returns the handle of a keyset that also decrypts under those of --also-decrypt.
func (g *Global) Handle(cl *client.Client, keyset string) *client.Keyset {
	return cl.Keyset(keyset).AlsoDecrypting(g.AlsoDecrypt...)
}
