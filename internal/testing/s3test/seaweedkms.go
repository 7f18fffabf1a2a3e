package s3test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tae/tae/internal/testing/must"
)

// StartSeaweedWithTransit is StartSeaweed with the settings of UseTransit from the first start.
func StartSeaweedWithTransit(t testing.TB, address, token string) *Seaweed {
	t.Helper()
	s := &Seaweed{dir: t.TempDir(), ports: freePorts(t)}
	s.Server = connect(t, fmt.Sprint("127.0.0.1:", s.ports["s3.port"]))
	t.Cleanup(s.Kill)
	s.UseTransit(t, address, token)
	s.makeBucket(t)
	return s
}

// UseTransit restarts the server so that a transit engine wraps the keys of SSE-KMS objects. It
// caches no key, so that every read shows whether its key can be unwrapped.
func (s *Seaweed) UseTransit(t testing.TB, address, token string) {
	t.Helper()
	config := fmt.Appendf(nil, `%s, "kms": {"default_provider": "transit", "providers": {"transit":
		{"type": "openbao", "address": %q, "token": %q, "cache_enabled": false}}}}`, strings.TrimSuffix(identities, "}"), address, token)
	s.Kill()
	must.Succeed(t, os.WriteFile(filepath.Join(s.dir, "s3.json"), config, 0o600))
	s.Start(t)
}
