//go:build long

package journeys

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"testing"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/internal/testing/dose"
	"github.com/reprise-run/reprise/worker"
)

var resize = reprise.NewOrchestrator[int, none]("photo.resize")

// startWorkers starts Go workers of a release, and returns a function that stops them.
func (s *shop) startWorkers(count int, release string) (stop func()) {
	r := reprise.NewRegistry()
	reprise.Bind(r, resize, runListen)
	return s.runWorkers(count, release, r)
}

func (s *shop) runWorkers(count int, release string, r *reprise.Registry) (stop func()) {
	ctx, cancel := context.WithCancel(s.t.Context())
	var wg sync.WaitGroup
	for i := range count {
		wg.Go(func() {
			if err := worker.Run(ctx, s.client, r, worker.WithName(fmt.Sprint("photos-", release, "-", i)), worker.WithProgram(release),
				worker.WithLabels(map[string]string{"gpu": "yes"}), worker.WithLogger(slog.New(slog.DiscardHandler))); err != nil {
				s.t.Error(err)
			}
		})
	}
	stop = func() { cancel(); wg.Wait() }
	s.t.Cleanup(stop)
	return stop
}

// A person watches Go workers come and go, and learns that an instance waits for one.
func TestGoWorkers(t *testing.T) {
	dose.ProofOnly(t, "starts three nodes and a browser")
	s := openShop(t)
	code := browse(t, s.url("code"))
	code.sees("#orchestrators", fulfil.Name())
	defer code.stays()()

	stopOld := s.startWorkers(20, "1.7")
	code.sees("#workers", "Release 1.7", "20 workers", "gpu=yes", resize.Name())
	stopNew := s.startWorkers(2, "1.8")
	code.sees("#workers", "Release 1.8", "photos-1.8-1", "Ready")
	code.sees("#orchestrators", "22 workers")
	code.admire("workers")
	b := code.another(s.url(""))
	b.sees("#go-workers", "20 of release 1.7 with gpu=yes; 2 of release 1.8")

	stopOld()
	stopNew()
	begin(s, resize, "photo-1", 0, "a worker that runs")
	b.sees("#troubles", "waits for a worker", "no worker that binds it is connected")
	b.open(s.url("instance?id=photo-1"))
	b.sees("main", "no worker that binds it is connected", "See the workers")
	b.admire("no-worker")
	s.startWorkers(1, "1.8")
	b.sees("#status", "Completed")
}
