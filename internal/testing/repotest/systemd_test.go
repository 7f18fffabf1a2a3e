package repotest

import (
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// settingsOf249 are the settings in use that systemd 249, the oldest supported version, has.
// Before you add one, look up its version in systemd's manual.
var settingsOf249 = strings.Fields(`
	After AmbientCapabilities BindPaths CapabilityBoundingSet Description Documentation Environment EnvironmentFile
	ExecReload ExecStart ExecStartPre Group InaccessiblePaths LimitCORE LimitNOFILE LoadCredential LockPersonality
	MemoryDenyWriteExecute MemorySwapMax NoNewPrivileges OnActiveSec OnUnitInactiveSec PathChanged PrivateDevices
	PrivateTmp PrivateUsers ProcSubset ProtectClock ProtectControlGroups ProtectHome ProtectHostname ProtectKernelLogs
	ProtectKernelModules ProtectKernelTunables ProtectProc ProtectSystem ReadOnlyPaths ReadWritePaths RemoveIPC
	RequiresMountsFor Restart RestartForceExitStatus RestartPreventExitStatus RestartSec RestrictAddressFamilies
	RestrictNamespaces RestrictRealtime RestrictSUIDSGID RuntimeDirectory RuntimeDirectoryMode StartLimitIntervalSec
	StateDirectory StateDirectoryMode SystemCallArchitectures SystemCallErrorNumber SystemCallFilter TemporaryFileSystem
	TimeoutStartSec TimeoutStopSec TimerSlackNSec Type UMask User WantedBy Wants`)

var specifiersOf249 = []string{"%i", "%n", "%t"}

func TestUnitsSuitOldestSystemd(t *testing.T) {
	const liftsNewerLimit = "TriggerLimitIntervalSec=0"
	setting, specifier := regexp.MustCompile(`(?m)^(\w+)=(?:.*\\\n)*.*`), regexp.MustCompile(`%.`)
	timers, _ := filepath.Glob("configs/*.timer")
	paths, _ := filepath.Glob("configs/*.path")
	for _, unit := range slices.Concat(systemdUnits(t), timers, paths) {
		for _, m := range setting.FindAllStringSubmatch(read(t, unit), -1) {
			if !slices.Contains(settingsOf249, m[1]) && m[0] != liftsNewerLimit {
				t.Errorf("%s: systemd 249 may lack %s", unit, m[1])
			}
			for _, used := range specifier.FindAllString(m[0], -1) {
				if !slices.Contains(specifiersOf249, used) {
					t.Errorf("%s: systemd 249 may lack %s", unit, used)
				}
			}
		}
	}
}
