//go:build system

package rotation

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/tae/tae/internal/testing/e2e"
)

var printedCommand = regexp.MustCompile(`(?m)^    (?:on|as client) \S+: (.*)$`)

// remedyCommands returns the commands of a remedy of the obstacles whose first line has a text.
func remedyCommands(usage, reason string, remedy int) (commands []string) {
	for obstacle := range strings.SplitSeq(usage, "\n\n") {
		remedies := regexp.MustCompile(`\n  \S`).Split(obstacle, -1)
		if strings.HasPrefix(obstacle, "epoch") && strings.Contains(remedies[0], reason) && remedy+1 < len(remedies) {
			for _, match := range printedCommand.FindAllStringSubmatch(remedies[remedy+1], -1) {
				commands = append(commands, match[1])
			}
		}
	}
	return commands
}

// awaitCommands waits until `keyset usage` prints at least so many commands for an obstacle.
func awaitCommands(s e2e.ObstacleSite, reason string, remedy, count int) (commands []string) {
	s.Helper()
	awaitUsage(s, "commands for "+reason, func(usage string) bool {
		commands = remedyCommands(usage, reason, remedy)
		return len(commands) >= count
	})
	return commands
}

func awaitUsage(s e2e.ObstacleSite, what string, done func(usage string) bool) {
	s.Helper()
	var usage string
	defer func() {
		if s.Failed() {
			s.Log(usage)
		}
	}()
	s.Await(what, func() bool {
		usage, _ = s.Try("sleep 0.3; tae-node keyset usage $K --dir $C/n1 2>/dev/null")
		return done(usage)
	})
}

// awaitErasure does nothing but the passes that `keyset usage` asks for.
func awaitErasure(s e2e.ObstacleSite, epoch int) {
	s.Helper()
	awaitUsage(s, "the erasure", func(usage string) bool {
		if commands := remedyCommands(usage, "waiting for a report", 0); len(commands) > 0 {
			_, _ = s.Try(commands[0]) // it may name other obstacles
		}
		erased := fmt.Sprintf(`(?m)^%s +(\S+ +){5}%d +.*destroyed by all`, s.Keyset, epoch)
		return regexp.MustCompile(erased).MatchString(s.Sh("tae-node keyset list --dir $C/n1"))
	})
}
