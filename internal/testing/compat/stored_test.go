package compat

import (
	"bytes"
	"net/url"
	"os"
	"path"
	"strings"
	"testing"

	"github.com/tae/tae/uae"
	"github.com/tae/tae/uae/lattice"
	"github.com/tae/tae/uae/nested"
	"github.com/tae/tae/uae/recrypt"
)

const frozenObjects = 29

// decrypt requires an exit code for objects named KEYSET.PLAINTEXT.DESCRIPTION, and with
// code 0 the plaintext that the name gives.
func (f fixture) decrypt(code int, objects []string) {
	f.Helper()
	for _, object := range objects {
		name := strings.Split(path.Base(object), ".")
		var want []byte
		if code == 0 {
			want = f.read(name[1])
		}
		if got := f.run(code, "tae-client", "decrypt", "--keyset", name[0], "--aad", "frozen", object); !bytes.Equal(got, want) {
			f.Errorf("%s: %d bytes of output differ from the %d expected", object, len(got), len(want))
		}
	}
}

func (f fixture) verifyAudit() {
	f.Helper()
	f.run(0, "tae-node", "audit", "verify", "--cluster", "cluster/cluster.yaml", "--receipts", "receipts",
		"cluster/n1/audit", "cluster/n2/audit", "cluster/n3/audit")
}

func TestReleasedClusterOpens(t *testing.T) {
	eachRelease(t, func(f fixture) {
		f.verifyAudit()
		f.start()
		objects := f.glob("objects/*", frozenObjects)
		f.decrypt(0, objects)
		f.decrypt(13, f.glob("closed/*", len(keysets)))
		f.decrypt(13, f.glob("destroyed/*", len(keysets)))

		for _, object := range objects {
			f.run(0, "tae-client", "rotate", "apply", "tokens/"+url.PathEscape(object)+".token", object)
		}
		for _, keyset := range keysets {
			f.run(0, "tae-client", "rotate", "--keyset", keyset, "closed/"+keyset+".short.message")
			for _, n := range nodes {
				f.run(0, "tae-node", "keyset", "destroy", keyset, "--epoch", "3", "--yes", "--dir", "cluster/"+n)
			}
		}
		f.decrypt(0, objects)
		f.decrypt(0, f.glob("closed/*", len(keysets)))
		f.verifyAudit() // now with lines of both versions in one chain
	})
}

func TestReleasedBackupsRestore(t *testing.T) {
	eachRelease(t, func(f fixture) {
		for _, n := range nodes {
			dir := "cluster/" + n
			f.check(os.Rename(f.path(dir), f.path(n)))
			f.check(os.Mkdir(f.path(dir), 0o700))
			for _, name := range []string{"/node.yaml", "/policy.yaml", "/passphrase"} {
				f.check(os.Rename(f.path(n+name), f.path(dir+name)))
			}
			f.run(0, "tae-node", "share", "restore", "backups/"+n, "--offline", "--backup-passphrase-file", "backups/passphrase", "--dir", dir)
		}
		f.start()
		f.decrypt(0, f.glob("objects/*", frozenObjects))
		f.decrypt(13, f.glob("destroyed/*", len(keysets)))
	})
}

func TestReleasedUAECiphertextsOpen(t *testing.T) {
	eachRelease(t, func(f fixture) {
		scheme := func(s uae.Scheme, err error) uae.Scheme {
			f.check(err)
			return s
		}
		for name, s := range map[string]uae.Scheme{
			"uae/nested":  scheme(nested.New(4)),
			"uae/r50":     scheme(lattice.New(lattice.R50)),
			"uae/r60":     scheme(lattice.New(lattice.R60)),
			"uae/recrypt": recrypt.New(),
		} {
			stored := f.read(name + ".ciphertext")
			updated, err := s.ReEncrypt(nil, f.read(name+".token"), stored)
			f.check(err)
			for keyFile, ciphertext := range map[string][]byte{name + ".from": stored, name + ".to": updated} {
				key, err := uae.ParseKey(f.read(keyFile))
				f.check(err)
				if got, err := s.Decrypt(nil, key, ciphertext, []byte("frozen")); err != nil || !bytes.Equal(got, f.read("short")) {
					f.Errorf("%s: %q, %v", keyFile, got, err)
				}
			}
		}
	})
}
