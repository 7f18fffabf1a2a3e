// Writes two keys, a ciphertext and its update token for each uae scheme; see freeze.sh.
package main

import (
	"log"
	"os"
	"path/filepath"

	"github.com/tae/tae/uae"
	"github.com/tae/tae/uae/lattice"
	"github.com/tae/tae/uae/nested"
	"github.com/tae/tae/uae/recrypt"
)

func must[T any](v T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return v
}

func main() {
	for name, s := range map[string]uae.Scheme{
		"nested": must(nested.New(4)), "r50": must(lattice.New(lattice.R50)), "r60": must(lattice.New(lattice.R60)), "recrypt": recrypt.New(),
	} {
		from, to := s.KeyGen(), s.KeyGen()
		ciphertext := must(s.Encrypt(nil, from, []byte("stored by a release\n"), []byte("frozen")))
		token := must(s.ReKeyGen(from, to, ciphertext[:s.HeaderSize()]))
		for part, b := range map[string][]byte{"from": from.ExposeSecret(nil), "to": to.ExposeSecret(nil), "ciphertext": ciphertext, "token": token} {
			if err := os.WriteFile(filepath.Join(os.Args[1], name+"."+part), b, 0o600); err != nil {
				log.Fatal(err)
			}
		}
	}
}
