package app

import (
	"os"

	"github.com/spf13/cobra"

	"github.com/tae/tae/cmd/tae-client/internal/output"
	"github.com/tae/tae/internal/cluster/config"
)

// Output returns the destination called name ("" or "-": standard output). It refuses the
// client's configuration, key and cluster file, the command's --aad-file, and deps.
func (g *Global) Output(c *cobra.Command, name string, deps ...output.Dependency) (*output.Target, error) {
	if flag := c.Flags().Lookup("aad-file"); flag != nil {
		deps = append(deps, output.File("associated data file", flag.Value.String()))
	}
	if file := g.ConfigFile(); file != "" {
		deps = append(deps, configFiles(file)...)
	}
	return output.New(c, name, deps...)
}

// configFiles returns a configuration file and the files that it names.
func configFiles(file string) []output.Dependency {
	deps := []output.Dependency{output.File("client configuration", file)}
	if info, err := os.Stat(file); err != nil || !info.Mode().IsRegular() {
		return deps // a pipe can be read only once
	}
	settings, err := config.LoadClient(file, os.Environ())
	if err != nil {
		return deps // opening the client reports it
	}
	return append(deps, output.File("client key", settings.KeyFile), output.File("cluster file", settings.Cluster))
}
