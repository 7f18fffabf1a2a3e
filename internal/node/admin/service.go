package admin

import (
	"context"
	"os"
	"os/exec"
	"sync"
	"time"

	"github.com/tae/tae/internal/base/lazyregexp"
	"github.com/tae/tae/internal/base/shellwords"
)

// StartService starts the node that systemd manages.
const StartService = "systemctl start tae-node"

// StartCommand returns the shell command that starts the node in dir. A service must not be started with
// `tae-node run`: root would run it unconfined, and leave files that the service cannot open.
func StartCommand(dir string) string {
	if IsService(dir) {
		return StartService
	}
	return "tae-node run --dir " + shellwords.Join(dir)
}

// IsService reports whether this machine's unit tae-node.service runs the node in dir.
func IsService(dir string) bool {
	ofUnit, err := os.Stat(dirArgument(unitCommand()))
	if err != nil {
		return false
	}
	given, err := os.Stat(dir)
	return err == nil && os.SameFile(given, ofUnit)
}

// systemdLimit bounds the wait for systemd, since only the wording of advice depends on it.
const systemdLimit = 5 * time.Second

// unitCommand returns the unit's ExecStart with its drop-ins applied, or "" if there is no such unit.
var unitCommand = sync.OnceValue(func() string {
	if _, err := os.Stat("/run/systemd/system"); err != nil {
		return ""
	}
	ctx, cancel := context.WithTimeout(context.Background(), systemdLimit)
	defer cancel()
	out, err := exec.CommandContext(ctx, "systemctl", "show", "--value", "--property=ExecStart", "tae-node.service").Output()
	if err != nil {
		return ""
	}
	return string(out)
})

// systemctl quotes no argument, and ends the list with a semicolon.
var dirFlag = lazyregexp.New(` --dir[ =](/.*?) (?:;|--)`)

// dirArgument returns the value of --dir in a command as systemctl shows it, or "".
func dirArgument(command string) string {
	if match := dirFlag().FindStringSubmatch(command); match != nil {
		return match[1]
	}
	return ""
}
