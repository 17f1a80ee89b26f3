package server

import (
	"slices"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/reprise-run/reprise/api"
)

// metrics count requests. All label values come from fixed tables, so clients cannot create new
// ones.
type metrics struct {
	requests *prometheus.CounterVec
	seconds  *prometheus.HistogramVec
	running  *prometheus.GaugeVec
	refused  *prometheus.CounterVec
	methods  sync.Map // string → *methodMetrics
}

// methodMetrics are the metrics of one method. They save look-ups during a call.
type methodMetrics struct {
	running prometheus.Gauge
	seconds prometheus.Observer
	codes   [codes.Unauthenticated + 1]prometheus.Counter
}

func newMetrics() *metrics {
	m := &metrics{
		requests: prometheus.NewCounterVec(prometheus.CounterOpts{Name: "reprise_grpc_requests_total", Help: "Answered requests, by method and code."}, []string{"method", "code"}),
		seconds: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Name: "reprise_grpc_request_seconds", Help: "Duration of requests, including waits.",
			Buckets: prometheus.ExponentialBuckets(0.0005, 2, 16),
		}, []string{"method"}),
		running: prometheus.NewGaugeVec(prometheus.GaugeOpts{Name: "reprise_grpc_requests_running", Help: "Requests under way."}, []string{"method"}),
		refused: prometheus.NewCounterVec(prometheus.CounterOpts{Name: "reprise_refused_requests_total", Help: "Refused requests, by the reason in the trailer reprise-error."}, []string{"reason"}),
	}
	for _, code := range api.Codes() {
		if !slices.Contains(statusOnly, code) {
			m.refused.WithLabelValues(string(code)) // at 0, so that rate() sees the first refusals
		}
	}
	return m
}

func (m *metrics) all() []prometheus.Collector {
	return []prometheus.Collector{m.requests, m.seconds, m.running, m.refused}
}

func (m *metrics) stream(srv any, stream grpc.ServerStream, info *grpc.StreamServerInfo, handler grpc.StreamHandler) (err error) {
	m.around(info.FullMethod, func() error {
		err = handler(srv, stream)
		return err
	})
	return err
}

func (m *metrics) around(method string, handle func() error) {
	of := m.method(method)
	of.running.Inc()
	defer of.running.Dec()
	began := time.Now()
	err := handle()
	of.seconds.Observe(time.Since(began).Seconds())
	of.codes[min(status.Code(err), codes.Unauthenticated)].Inc()
}

// method returns the metrics of a method.
func (m *metrics) method(name string) *methodMetrics {
	if of, ok := m.methods.Load(name); ok {
		return of.(*methodMetrics)
	}
	of := &methodMetrics{running: m.running.WithLabelValues(name), seconds: m.seconds.WithLabelValues(name)}
	for code := range of.codes {
		of.codes[code] = m.requests.WithLabelValues(name, codes.Code(code).String())
	}
	m.methods.Store(name, of)
	return of
}

// refuse counts a refused request by the reason in its trailer.
func (m *metrics) refuse(trailer metadata.MD) {
	for _, reason := range trailer.Get(api.ErrorKey) {
		m.refused.WithLabelValues(reason).Inc()
	}
}
