package clientmetrics

import "github.com/prometheus/client_golang/prometheus"

// WatchFiles adds the metric of watched files, and returns the function that sets it. Call it
// at most once.
func (m *Metrics) WatchFiles() (set func(file string, invalid bool)) {
	if m == nil {
		return func(string, bool) {}
	}
	gauges := prometheus.NewGaugeVec(prometheus.GaugeOpts{Name: "tae_client_file_invalid",
		Help: "With --watch-files, 1 if the token, tls or vault files cannot be loaded, so that earlier ones stay in use."}, []string{"file"})
	m.registry.MustRegister(gauges)
	return func(file string, invalid bool) {
		value := 0.0
		if invalid {
			value = 1
		}
		gauges.WithLabelValues(file).Set(value)
	}
}
