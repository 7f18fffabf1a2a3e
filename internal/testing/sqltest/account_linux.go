package sqltest

import (
	"os"
	"syscall"
	"testing"

	"github.com/tae/tae/internal/testing/must"
)

// serverAccount makes the server end with the test process. PostgreSQL refuses to run as
// root, so root hands it and its directory to the user nobody.
func serverAccount(t testing.TB, dir string) *syscall.SysProcAttr {
	const nobody = 65534
	account := &syscall.SysProcAttr{Pdeathsig: syscall.SIGQUIT}
	if os.Geteuid() == 0 {
		must.Succeed(t, os.Chown(dir, nobody, nobody))
		account.Credential = &syscall.Credential{Uid: nobody, Gid: nobody}
	}
	return account
}

func keepAccount(account *syscall.SysProcAttr) { account.Credential = nil }
