package cli

import (
	"os"
	"strings"

	"github.com/tae/tae/internal/cluster/config"
)

// ClientConfig returns the path of client.yaml: the value of --config, else TAE_CONFIG, else
// "". It expands a leading ~ in the variable, which service managers pass unexpanded.
func ClientConfig(flag string) string {
	if flag != "" {
		return flag
	}
	file := strings.TrimSpace(os.Getenv("TAE_CONFIG"))
	if expanded, err := config.ExpandHome(file); err == nil {
		return expanded
	}
	return file // opening it fails, with the name as given
}
