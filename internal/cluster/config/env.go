package config

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/tae/tae/internal/base/lazyregexp"
)

// Environment variables take precedence over a configuration file. A variable's name is
// TAE_NODE_ or TAE_CLIENT_ and the name of the setting in capitals, with _ for a dot. No
// setting is a secret: child processes inherit the environment, and others may read it.
const (
	// NodeVariables is the prefix of the variables that take precedence over node.yaml.
	NodeVariables = "TAE_NODE_"

	clientVariables = "TAE_CLIENT_"
	anyVariable     = "TAE_"
)

// Kubernetes sets variables with the addresses of services in every container. For a
// service named tae or tae-node, these begin with TAE_ too.
var (
	serviceVariable = lazyregexp.New(`_SERVICE_(HOST|PORT(_[A-Z0-9_]+)?)$|_PORT_[0-9]+_(TCP|UDP|SCTP)(_(PROTO|PORT|ADDR))?$`)
	serviceAddress  = lazyregexp.New(`^(tcp|udp|sctp)://`) // the value of a variable that ends in _PORT alone
)

func ofKubernetes(name, text string) bool {
	return serviceVariable().MatchString(name) || strings.HasSuffix(name, "_PORT") && serviceAddress().MatchString(text)
}

func variable(prefix, setting string) string {
	return prefix + strings.ToUpper(strings.ReplaceAll(setting, ".", "_"))
}

// overrides applies the environment variables that belong to the configuration v, and
// records in from which settings they set. environ is as os.Environ returns it. An
// unknown variable that begins with TAE_ is an error: a misspelt limit would otherwise be
// no limit.
func overrides(environ []string, prefix string, v any, from origins) error {
	given := map[string]string{}
	for _, entry := range environ {
		if name, text, ok := strings.Cut(entry, "="); ok && strings.HasPrefix(name, anyVariable) && !ofKubernetes(name, text) {
			given[name] = strings.TrimSpace(text) // an environment file with CRLF leaves a CR
		}
	}
	list := leaves(v)
	replacePassphrase(given, prefix, list, from)
	for _, l := range list {
		name := variable(prefix, l.name)
		text, ok := given[name]
		if !ok {
			continue
		}
		if text == "" {
			return failVariable(name, "is set but empty; unset it to use the file's %s", l.name)
		}
		if len(text) > maxValue {
			return failVariable(name, "is longer than %d bytes", maxValue)
		}
		if err := l.set(text); err != nil {
			return failVariable(name, "%v", err)
		}
		if l.path {
			abs, err := ExpandHome(text)
			if err == nil {
				abs, err = filepath.Abs(abs) // relative to the working directory, as for a flag
			}
			if err != nil {
				return failVariable(name, "%v", err)
			}
			l.value.SetString(abs)
		}
		from[l.name] = name
	}
	return refuseUnknown(given, list)
}

// replacePassphrase removes the passphrase source of the file if the environment sets
// another one, since exactly one is allowed.
func replacePassphrase(given map[string]string, prefix string, list []leaf, from origins) {
	var group []leaf
	replaced := false
	for _, l := range list {
		if strings.HasPrefix(l.name, "passphrase.") {
			group = append(group, l)
			_, ok := given[variable(prefix, l.name)]
			replaced = replaced || ok
		}
	}
	for _, l := range group {
		if replaced {
			l.value.SetZero()
			delete(from, l.name)
		}
	}
}

// refuseUnknown returns an error if a variable belongs to neither of the two programs.
func refuseUnknown(given map[string]string, list []leaf) error {
	known := []string{"TAE_CONFIG"} // the path of the client's configuration file
	for _, l := range leaves(new(Node)) {
		known = append(known, variable(NodeVariables, l.name))
	}
	for _, l := range leaves(new(Client)) {
		known = append(known, variable(clientVariables, l.name))
	}
	for _, l := range list {
		if l.name == "passphrase.fd_env" { // the operator has chosen the name of this variable
			known = append(known, l.value.String())
		}
	}
	var unknown []string
	for name := range given {
		if !slices.Contains(known, name) {
			unknown = append(unknown, name)
		}
	}
	if len(unknown) == 0 {
		return nil
	}
	slices.Sort(unknown)
	name := unknown[0]
	for _, secret := range []string{"PASSPHRASE", "PASSWORD", "KEY", "SECRET", "TOKEN"} {
		if strings.HasSuffix(name, secret) {
			return failVariable(name, "secrets are not read from the environment; store the secret in a file and set %s or %s to its path",
				variable(NodeVariables, "passphrase.file"), variable(clientVariables, "key_file"))
		}
	}
	return failVariable(name, "unknown setting; `tae-node config show --effective` and `tae-client config show --effective` list the valid names; unset it if it belongs to another program")
}

// blame adds to an error about a configuration the names of the variables that are part
// of it.
func (from origins) blame(err error) error {
	var names []string
	for _, at := range from {
		if strings.HasPrefix(at, anyVariable) {
			names = append(names, at)
		}
	}
	if len(names) == 0 {
		return err
	}
	slices.Sort(names)
	return fmt.Errorf("%w (with %s from the environment)", err, strings.Join(names, ", "))
}

// failVariable returns an error about a variable. It never contains the variable's value.
func failVariable(name, format string, args ...any) error {
	return fmt.Errorf("%w: environment variable %s: %s", ErrConfig, shorten(name), fmt.Sprintf(format, args...))
}
