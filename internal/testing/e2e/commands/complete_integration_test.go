//go:build system && integration

package commands

import (
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/tae/tae/internal/testing/e2e"
	"github.com/tae/tae/internal/testing/testtier"
)

// Each shell parses its completion scripts.
func TestIntegrationCompletionSyntax(t *testing.T) {
	testtier.Costly(t)
	for _, shell := range []string{"bash", "zsh", "fish", "powershell"} {
		t.Run(shell, func(t *testing.T) {
			for _, program := range []string{"tae-client", "tae-node"} {
				file := completionScript(t, program, shell)
				name, args := shell, []string{"-n", file}
				if shell == "powershell" {
					name, args = "pwsh", []string{"-NoProfile", "-Command", "[void][scriptblock]::Create((Get-Content -Raw '" + file + "'))"}
				}
				check := exec.Command(testtier.Program(t, name), args...)
				check.Env = append(os.Environ(), "POWERSHELL_TELEMETRY_OPTOUT=1", "POWERSHELL_UPDATECHECK=Off")
				if out, err := check.CombinedOutput(); err != nil {
					t.Errorf("the script of %s is rejected: %v\n%s", program, err, out)
				}
			}
		})
	}
}

// Bash completes the value of a flag.
func TestIntegrationCompletionInBash(t *testing.T) {
	testtier.Costly(t)
	bash := testtier.Program(t, "bash")
	// The first two are of the package bash-completion; the third is only for a real prompt.
	cmd := exec.Command(bash, "-c", `_get_comp_words_by_ref() { cur=${COMP_WORDS[COMP_CWORD]} prev=${COMP_WORDS[COMP_CWORD-1]} words=("${COMP_WORDS[@]}") cword=$COMP_CWORD; }
__ltrim_colon_completions() { :; }
compopt() { :; }
source "$1"
COMP_WORDS=(tae-client datakey --bits 5) COMP_CWORD=3 COMP_LINE="tae-client datakey --bits 5" COMP_POINT=${#COMP_LINE}
__start_tae-client
echo "${COMPREPLY[@]}"`, "bash", completionScript(t, "tae-client", "bash"))
	cmd.Env = append(os.Environ(), "PATH="+e2e.Bin+string(os.PathListSeparator)+os.Getenv("PATH"))
	if out, err := cmd.CombinedOutput(); err != nil || strings.TrimSpace(string(out)) != "512" {
		t.Errorf("bash completes to %q: %v", out, err)
	}
}
