package admin

import (
	"regexp"
	"strings"

	"github.com/tae/tae/internal/base/shellwords"
)

// advisedCommand matches a command in backquotes, or on an indented line of its own. Except for two
// commands that need no argument, it does not match a mere name, such as "tae-node keyset reshare".
var advisedCommand = regexp.MustCompile("(?m)(`|^ +)tae-node (doctor|keyset list|[a-z]+ [a-z-]+ )[^`\n]*")

// WithDir adds --dir to the commands that a node's message advises, so that they work as printed. The node
// cannot do that, since it does not know by which path its operator reaches the directory.
func WithDir(message, dir string) string {
	return advisedCommand.ReplaceAllStringFunc(message, func(command string) string {
		if strings.Contains(command, " --dir ") {
			return command
		}
		return command + " --dir " + shellwords.Join(dir)
	})
}
