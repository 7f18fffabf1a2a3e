package clientmetrics

import "github.com/prometheus/client_golang/prometheus"

// WatchFiles adds the metric of watched files, and returns the function that sets it. Call it
// at most once.
func (m *Metrics) WatchFiles() (set func(file string, invalid bool)) {
	return m.addFlag("tae_client_file_invalid",
		"With --watch-files, 1 if the token, tls or vault files cannot be loaded, so that earlier ones stay in use.", "file")
}

// WatchKeysets adds the metric of unreadable keysets, and returns the function that sets it. Call it
// at most once.
func (m *Metrics) WatchKeysets() (set func(keyset string, unreadable bool)) {
	return m.addFlag("tae_client_keyset_unreadable",
		"1 if the nodes report that the agent cannot decrypt under this keyset of --key-keysets.", "keyset")
}

// addFlag adds a gauge that is 0 or 1 for each value of its label.
func (m *Metrics) addFlag(name, help, label string) (set func(string, bool)) {
	if m == nil {
		return func(string, bool) {}
	}
	gauges := prometheus.NewGaugeVec(prometheus.GaugeOpts{Name: name, Help: help}, []string{label})
	m.registry.MustRegister(gauges)
	return func(of string, raised bool) {
		value := 0.0
		if raised {
			value = 1
		}
		gauges.WithLabelValues(of).Set(value)
	}
}
