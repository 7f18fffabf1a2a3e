package node

import "github.com/prometheus/client_golang/prometheus"

// A ConfigFile is one of a node's configuration files, as the metrics label it.
type ConfigFile string

// The configuration files.
const (
	NodeFile    ConfigFile = "node"
	ClusterFile ConfigFile = "cluster"
	PolicyFile  ConfigFile = "policy"
)

// A ConfigState says how a file on disk relates to what is in force.
type ConfigState string

// The states of a file. All but ConfigLoaded are problems.
const (
	ConfigLoaded    ConfigState = "loaded"
	ConfigNotLoaded ConfigState = "not_loaded"
	ConfigInvalid   ConfigState = "invalid"
)

func (m *Metrics) registerConfig() {
	m.config = prometheus.NewGaugeVec(prometheus.GaugeOpts{Name: "tae_config_problem",
		Help: "1 if the node, cluster or policy file differs from what is in force (not_loaded), or cannot be loaded (invalid); the log gives the reason."},
		[]string{"file", "problem"})
	m.registry.MustRegister(m.config)
	for _, file := range []ConfigFile{NodeFile, ClusterFile, PolicyFile} {
		m.SetConfig(file, ConfigLoaded)
	}
}

// SetConfig exports the state of a configuration file.
func (m *Metrics) SetConfig(file ConfigFile, state ConfigState) {
	if m == nil {
		return
	}
	for _, problem := range []ConfigState{ConfigNotLoaded, ConfigInvalid} {
		value := 0.0
		if state == problem {
			value = 1
		}
		m.config.WithLabelValues(string(file), string(problem)).Set(value)
	}
}
