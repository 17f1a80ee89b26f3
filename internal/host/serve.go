package host

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/internal/goworker"
	"github.com/reprise-run/reprise/preflight"
	"github.com/reprise-run/reprise/worker"
)

// workerSpec is the body of the requests serve and preflight.
type workerSpec struct {
	Name          string            `json:"name"`
	Program       string            `json:"program"`
	Labels        map[string]string `json:"labels"`
	Activities    int               `json:"activities"`
	StopGrace     *span             `json:"stopGrace"`
	Grace         *span             `json:"grace"`
	Preflight     bool              `json:"preflight"`
	HealthAddress string            `json:"healthAddress"`
	Bindings      bindings          `json:"bindings"`
}

// defaultActivities is lower than in Go, because a guest has one thread for them.
const defaultActivities = 100

// claimWorker reports whether no worker runs yet. Then [session.serve] must follow.
func (s *session) claimWorker(stop context.CancelFunc) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.stopper != nil {
		return false
	}
	s.stopper = stop
	return true
}

func (s *session) serve(r *request) (json.RawMessage, error) {
	if r.attempt != nil {
		return nil, invalid(errors.New("an activity cannot start a worker"))
	}
	defer func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.stopper = nil
	}()
	spec, registry, err := s.readWorker(r)
	if err != nil {
		return nil, err
	}
	return nil, s.backend.serve(r.ctx, serving{
		spec: spec, registry: registry, pongs: s.pongs,
		connected: func(about json.RawMessage) { r.send(frame{Op: "item", body: about}) },
		ping:      func() { s.guest.send(frame{Op: "ping"}) },
	})
}

func (s *session) stopWorker() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.stopper != nil {
		s.stopper()
	}
}

func (s *session) readWorker(r *request) (spec workerSpec, registry *reprise.Registry, err error) {
	if err = decodeStrictly(r.body, &spec); err != nil {
		return spec, nil, invalid(fmt.Errorf("read the options of the worker: %w", err))
	}
	if registry, err = s.bind(spec.Bindings, spec.Grace); err != nil {
		return spec, nil, invalid(err)
	}
	return spec, registry, nil
}

// preflightReport is the body of the reply to preflight.
type preflightReport struct {
	Fits       bool       `json:"fits"`
	Text       string     `json:"text"`
	Instances  int        `json:"instances"`
	Entities   int        `json:"entities"`
	Schedules  int        `json:"schedules"`
	WouldPark  int        `json:"wouldPark"`
	Skipped    int        `json:"skipped"`
	Mismatches []mismatch `json:"mismatches"`
}

type mismatch struct {
	Name      string             `json:"name"`
	Version   string             `json:"version"`
	Message   string             `json:"message"`
	Instances int                `json:"instances"`
	Example   reprise.InstanceID `json:"example"`
	Parked    bool               `json:"parked"`
}

// preflight returns an error only if the check was not finished.
func (s *session) preflight(r *request) (json.RawMessage, error) {
	_, registry, err := s.readWorker(r)
	if err != nil {
		return nil, err
	}
	c, err := r.client()
	if err != nil {
		return nil, err
	}
	found, err := preflight.Run(r.ctx, c, registry)
	if err != nil && !errors.Is(err, preflight.ErrMismatch) {
		return nil, err
	}
	report := preflightReport{
		Fits: err == nil, Text: found.String(), Instances: found.Instances, Entities: found.Entities, Schedules: found.Schedules,
		WouldPark: found.WouldPark, Skipped: found.Skipped, Mismatches: []mismatch{},
	}
	for _, m := range found.Mismatches {
		report.Mismatches = append(report.Mismatches, mismatch{m.Name, m.Version, m.Err.Error(), m.Instances, m.Example, m.Parked})
	}
	return json.Marshal(report)
}

// realCluster is the [backend] outside of tests.
type realCluster struct {
	c   *client.Client
	log *slog.Logger
}

func (b *realCluster) client() (*client.Client, error) { return b.c, nil }

func (b *realCluster) serve(ctx context.Context, s serving) error {
	w, err := worker.New(b.c, s.registry, append(s.spec.options(), worker.WithLogger(b.log))...)
	if err != nil {
		return invalid(err)
	}
	inner := goworker.Of(w)
	inner.MarkHosted()
	watch := &watchdog{worker: inner, log: inner.Log(), ping: s.ping, pongs: s.pongs}
	var about struct {
		HealthAddress string `json:"healthAddress,omitempty"`
	}
	if s.spec.HealthAddress != "" {
		listener, err := net.Listen("tcp", s.spec.HealthAddress)
		if err != nil {
			return invalid(fmt.Errorf("open the health address: %w", err))
		}
		about.HealthAddress = listener.Addr().String()
		defer serveHealth(listener, w, watch, b.log)()
	}
	var tasks sync.WaitGroup
	defer tasks.Wait()
	running, ended := context.WithCancel(context.WithoutCancel(ctx))
	defer ended()
	tasks.Go(func() { watch.run(running) })
	tasks.Go(func() {
		for pause := time.Millisecond; running.Err() == nil; pause = min(2*pause, 50*time.Millisecond) {
			if inner.Connected() {
				body, _ := json.Marshal(about) // it has only a text
				s.connected(body)
				return
			}
			time.Sleep(pause)
		}
	})
	return w.Run(ctx)
}

func (s workerSpec) options() []worker.Option {
	// Go's default, the hash of the executable, would make one release of all guests.
	program := cmp.Or(strings.TrimSpace(s.Program), "unnamed-"+strings.ToLower(rand.Text()[:12]))
	opts := []worker.Option{
		worker.WithName(s.Name), worker.WithProgram(program), worker.WithLabels(s.Labels),
		worker.WithActivities(cmp.Or(s.Activities, defaultActivities)),
	}
	opts = appendIf(opts, s.StopGrace != nil, worker.WithStopGrace(cmp.Or(s.StopGrace.get(), -1)))
	return appendIf(opts, s.Preflight, worker.WithPreflight())
}

// serveHealth answers readiness probes, and shows the worker's metrics, until stop is called.
func serveHealth(listener net.Listener, w *worker.Worker, watch *watchdog, log *slog.Logger) (stop func()) {
	mux := http.NewServeMux()
	mux.HandleFunc("GET /readyz", func(rw http.ResponseWriter, _ *http.Request) {
		if err := cmp.Or(watch.blocked(), w.Serving()); err != nil {
			http.Error(rw, err.Error(), http.StatusServiceUnavailable)
		}
	})
	metrics := prometheus.NewRegistry()
	metrics.MustRegister(w.Collector())
	mux.Handle("GET /metrics", promhttp.HandlerFor(metrics, promhttp.HandlerOpts{}))
	server := &http.Server{Handler: mux, ReadTimeout: 10 * time.Second, WriteTimeout: 10 * time.Second}
	done := make(chan struct{})
	go func() {
		defer close(done)
		if err := server.Serve(listener); !errors.Is(err, http.ErrServerClosed) {
			log.Error("stopped answering readiness probes", "error", err)
		}
	}()
	return func() {
		_ = server.Close() // nobody needs an answer any more
		<-done
	}
}
