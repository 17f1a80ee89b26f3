//go:build long

package e2e

import (
	"context"
	"errors"
	"log/slog"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/worker"
)

// useGoWorker has a Go worker check its code and run an instance. The worker must give up if the cluster refuses it.
func useGoWorker(ctx context.Context, api *client.Client) error {
	orchestrator, registry := reprise.NewOrchestrator[reprise.None, reprise.None]("on-a-go-worker"), reprise.NewRegistry()
	reprise.Bind(registry, orchestrator, func(*reprise.Orchestration, reprise.None) (reprise.None, error) { return reprise.None{}, nil })
	id, err := api.Start(ctx, orchestrator.Name(), nil)
	if err != nil {
		return err
	}
	working, stop := context.WithCancel(ctx)
	defer stop()
	waited := make(chan error, 1)
	go func() {
		defer stop()
		_, err := api.Wait(working, id)
		waited <- err
	}()
	err = worker.Run(working, api, registry, worker.WithPreflight(), worker.WithLogger(slog.New(slog.DiscardHandler)))
	stop()
	if waitErr := <-waited; err == nil {
		return waitErr
	}
	return errors.Join(err, api.Terminate(ctx, id, nil))
}
