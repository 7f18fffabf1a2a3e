package compat

import (
	"bytes"
	"encoding/base64"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/tae/tae/internal/cli/devcluster"
	"github.com/tae/tae/internal/cluster/keystate"
)

// startRecommended runs the cluster that "dev --recommended" made, which must still pass for such a one.
func (f fixture) startRecommended() fixture {
	f = f.within("recommended")
	f.replacePorts()
	c, err := devcluster.Start(f.Context(), devcluster.Options{Dir: f.path("cluster"), Recommended: true, Nodes: 4, Threshold: 2, RequireFullChecks: true,
		Program: filepath.Join(bin, "tae-node")})
	f.check(err)
	f.Cleanup(c.Stop)
	for _, dir := range c.NodeDirs() {
		_ = f.command("tae-node", "keyset", "serve", "default", "--dir", dir).Run() // see serve
		f.await(dir, "default", 2, keystate.Active)
	}
	return f
}

// mixedValues returns the values of the text that "migrate transit --mixed" wrote.
func (f fixture) mixedValues() []string {
	var plain, php, wrapped string
	var length int
	_, err := fmt.Sscanf(string(f.read("mixed.txt")), "plain: %s\nphp: s:%d:%q;\nwrapped: %s\n", &plain, &length, &php, &wrapped)
	f.check(err)
	if length != len(php) {
		f.Errorf("a string of %d bytes states %d", len(php), length)
	}
	unwrapped, err := base64.StdEncoding.DecodeString(wrapped)
	f.check(err)
	return []string{plain, php, string(unwrapped)}
}

func TestReleasedMixedTextRotates(t *testing.T) {
	v0140.onward(t, func(f fixture) {
		f = f.startRecommended()
		f.decrypt(0, []string{"default.short.file"})

		values := f.mixedValues()
		f.run(20, "tae-client", "rotate", "--check", "mixed.txt")
		f.run(0, "tae-client", "rotate", "mixed.txt")
		f.run(0, "tae-client", "rotate", "--check", "mixed.txt")
		for _, value := range append(values, f.mixedValues()...) {
			f.check(os.WriteFile(f.path("value"), []byte(value), 0o600))
			if got := f.run(0, "tae-client", "decrypt", "value"); !bytes.Equal(got, f.read("short")) {
				f.Errorf("%s decrypts to %q", value, got)
			}
		}
	})
}
