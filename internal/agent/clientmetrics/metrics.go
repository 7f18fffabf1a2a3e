// Package clientmetrics serves the Prometheus metrics of a server that is a client of the
// cluster: the agent and the KMS plugin (docs/agent.md).
package clientmetrics

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/tae/tae/internal/base/osutil"
	"github.com/tae/tae/internal/cli/liveclient"
	"github.com/tae/tae/internal/sdk/inner"
)

// A Result is the outcome of a request.
type Result string

// Invalid is the caller's fault, and Failed that of the cluster or the server.
const (
	OK      Result = "ok"
	Invalid Result = "invalid"
	Denied  Result = "denied"
	Busy    Result = "busy"
	Failed  Result = "failed"
)

// Metrics are safe for concurrent use. A nil *Metrics counts nothing.
type Metrics struct {
	registry *prometheus.Registry
	requests *prometheus.CounterVec
	seconds  *prometheus.HistogramVec
	vault    *prometheus.CounterVec
	vaultUse *prometheus.GaugeVec

	// Ready, if set before Handler or Listen, decides the response to GET /readyz.
	Ready func(context.Context) bool
}

// A Scope returns the keysets that a server is known to need. If exclusive is false, every
// other one that its client can use is watched too.
type Scope func() (keysets []string, exclusive bool)

// New returns the metrics of a server with these operations.
func New(live *liveclient.Holder, scope Scope, ops ...string) *Metrics {
	m := &Metrics{registry: prometheus.NewRegistry(),
		requests: prometheus.NewCounterVec(prometheus.CounterOpts{Name: "tae_client_requests_total",
			Help: "Requests handled, by operation and result."}, []string{"op", "result"}),
		seconds: prometheus.NewHistogramVec(prometheus.HistogramOpts{Name: "tae_client_request_seconds",
			Help:    "Request latency, including the wait for a turn and for the nodes.",
			Buckets: prometheus.ExponentialBuckets(0.00025, 2, 17)}, []string{"op"}), // 250 us to 16 s
		vault: prometheus.NewCounterVec(prometheus.CounterOpts{Name: "tae_client_vault_values_total",
			Help: "Values passed to Vault, by keyset and result: ok, invalid if Vault rejected the value, or failed."}, []string{"keyset", "result"}),
		vaultUse: prometheus.NewGaugeVec(prometheus.GaugeOpts{Name: "tae_client_vault_last_use_timestamp_seconds",
			Help: "When a value was last passed to Vault. Absent if none was since the start."}, []string{"keyset"}),
	}
	for _, op := range ops { // a series that first appears with the value 1 shows no increase
		m.seconds.WithLabelValues(op)
		for _, result := range []Result{OK, Invalid, Denied, Busy, Failed} {
			m.requests.WithLabelValues(op, string(result))
		}
	}
	m.registry.MustRegister(collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}),
		m.requests, m.seconds, m.vault, m.vaultUse, &gauges{live: live, scope: scope}, checks{live}, heldBack(live))
	return m
}

// heldBack counts the calls that have waited for the client's window.
func heldBack(live *liveclient.Holder) prometheus.Collector {
	return prometheus.NewCounterFunc(prometheus.CounterOpts{Name: "tae_client_held_back_total",
		Help: "Calls that had to wait in this process, because earlier ones were timing out at the nodes."}, func() float64 {
		cl, release := live.Acquire()
		defer release()
		return float64(inner.Of(cl).HeldBack())
	})
}

// Note counts a request. op must come from a fixed set, never from a caller.
func (m *Metrics) Note(op string, result Result, begun time.Time) {
	if m != nil {
		m.requests.WithLabelValues(op, string(result)).Inc()
		m.seconds.WithLabelValues(op).Observe(time.Since(begun).Seconds())
	}
}

// ExpectVault exports a keyset's counts as 0, so that the first failure shows as an increase.
func (m *Metrics) ExpectVault(keyset string) {
	if m != nil {
		for _, result := range []Result{OK, Invalid, Failed} {
			m.vault.WithLabelValues(keyset, string(result))
		}
	}
}

// NoteVault counts a value that was passed to Vault. The keyset must exist.
func (m *Metrics) NoteVault(keyset string, result Result) {
	if m != nil {
		m.vault.WithLabelValues(keyset, string(result)).Inc()
		m.vaultUse.WithLabelValues(keyset).SetToCurrentTime()
	}
}

// Handler answers GET /metrics, and GET /readyz if Ready is set.
func (m *Metrics) Handler() http.Handler {
	mux := http.NewServeMux()
	mux.Handle("GET /metrics", promhttp.HandlerFor(m.registry, promhttp.HandlerOpts{MaxRequestsInFlight: 4}))
	if m.Ready != nil {
		mux.HandleFunc("GET /readyz", m.readiness)
	}
	return mux
}

// readiness gives no reason, since the port needs no token.
func (m *Metrics) readiness(w http.ResponseWriter, r *http.Request) {
	if !m.Ready(r.Context()) {
		http.Error(w, "not ready; see the log", http.StatusServiceUnavailable)
		return
	}
	fmt.Fprintln(w, "ready")
}

// Listen serves Handler over plain HTTP at addr, in the background, until stop is called.
func (m *Metrics) Listen(addr string, log *slog.Logger) (stop func(), err error) {
	l, err := net.Listen("tcp", addr)
	if err != nil {
		return nil, fmt.Errorf("--metrics-listen: %w", err)
	}
	if osutil.MayBeExposed(l.Addr().(*net.TCPAddr)) {
		log.Warn("the metrics port is not on loopback: anyone who can reach it can read the load and the names of keysets and nodes")
	}
	log.Info("serving metrics", "addr", l.Addr().String())
	server := &http.Server{Handler: m.Handler(), ReadTimeout: 10 * time.Second, WriteTimeout: 30 * time.Second, IdleTimeout: time.Minute,
		MaxHeaderBytes: 16 << 10, ErrorLog: slog.NewLogLogger(log.Handler(), slog.LevelWarn)}
	go func() {
		if err := server.Serve(l); !errors.Is(err, http.ErrServerClosed) {
			log.Error("metrics port", "error", err)
		}
	}()
	return func() { _ = server.Close() }, nil
}
