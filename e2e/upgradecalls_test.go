//go:build long

package e2e

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/schedule"
	"github.com/reprise-run/reprise/worker"
)

// The program of the previous release has this file, too, so it may only use what both releases have.

// unbound is the name of an orchestrator that no code has.
const unbound = "nobody-binds-this"

// forwardedCalls make one node send requests to the others. They must work between the two releases, in both directions.
var forwardedCalls = []struct {
	name string
	use  func(context.Context, *client.Client) error
}{
	{"a backup", func(ctx context.Context, api *client.Client) error {
		cut, err := api.BeginBackup(ctx)
		if err != nil {
			return err
		}
		return api.EndBackup(ctx, cut)
	}},
	{"lists", func(ctx context.Context, api *client.Client) error {
		_, instances := api.ListPage(ctx, client.Filter{TopLevel: true}, client.WithPageSize(1))
		_, overview := api.Overview(ctx)
		_, limiters := api.Limiters().List(ctx)
		_, _, signals := api.FailedSignalsPage(ctx, "", "")
		_, _, events := api.DroppedEventsPage(ctx, "", "")
		return errors.Join(instances, overview, limiters, signals, events)
	}},
	{"the settings of a task hub", func(ctx context.Context, api *client.Client) error {
		return api.SetTaskHub(ctx, "sessions", &history.HubSettings{Retain: history.Retention{Entities: time.Hour}})
	}},
	{"a canary", func(ctx context.Context, api *client.Client) error {
		return errors.Join(api.SetCanary(ctx, history.Canary{Release: "next", Percent: 1}), api.EndCanary(ctx))
	}},
	{"a suspended run in a queue", func(ctx context.Context, api *client.Client) error {
		id, err := api.Start(ctx, unbound, nil, client.InQueue(reprise.NewQueue("upgrade", reprise.PerKey(1)), "acme"))
		if err != nil {
			return err
		}
		return errors.Join(api.Suspend(ctx, id, "a test"), api.Terminate(ctx, id, nil))
	}},
	{"an entity that follows an orchestration", func(ctx context.Context, api *client.Client) error {
		_, err := client.Execute(ctx, api, tryIt, reprise.None{})
		return err
	}},
	{"a schedule", useSchedule},
	{"a worker", runOnWorker},
	{"a Go worker", runOnGoWorker},
}

func useSchedule(ctx context.Context, api *client.Client) error {
	spec := schedule.Spec{Name: "upgrade", Cron: "@yearly", Target: schedule.Target{Orchestration: unbound}}
	if err := api.Schedules().Create(ctx, spec); err != nil {
		return err
	}
	id, err := api.Schedules().Trigger(ctx, spec.Name)
	if err != nil {
		return err
	}
	for { // the start is on its way to another partition
		if err := api.Terminate(ctx, id, nil); !errors.Is(err, client.ErrNotFound) {
			return errors.Join(err, api.Schedules().Delete(ctx, spec.Name))
		}
	}
}

// runOnWorker connects a worker to the first node, which is upgraded first, and waits for a work item.
func runOnWorker(ctx context.Context, api *client.Client) (err error) {
	d, err := api.Cluster(ctx)
	if err != nil {
		return err
	}
	conn, err := grpc.NewClient(d.Nodes[0].APIAddress, grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, conn.Close()) }()
	id, err := api.Start(ctx, "on-a-worker", nil)
	if err != nil {
		return err
	}
	only := &durabletask.WorkItemFilters{Orchestrations: []*durabletask.OrchestrationFilter{{Name: "on-a-worker"}}}
	inHub := metadata.AppendToOutgoingContext(ctx, "taskhub", string(api.TaskHubName()))
	items, err := durabletask.NewTaskHubSidecarServiceClient(conn).GetWorkItems(inHub, &durabletask.GetWorkItemsRequest{WorkItemFilters: only})
	var item *durabletask.WorkItem
	for err == nil && item.GetOrchestratorRequest() == nil {
		item, err = items.Recv()
	}
	if err == nil {
		answer := &durabletask.OrchestratorResponse{InstanceId: string(id), CompletionToken: item.GetCompletionToken()}
		_, err = durabletask.NewTaskHubSidecarServiceClient(conn).CompleteOrchestratorTask(inHub, answer)
	}
	return errors.Join(err, api.Terminate(ctx, id, nil))
}

// runOnGoWorker has a Go worker check its code and run an instance.
func runOnGoWorker(ctx context.Context, api *client.Client) error {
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
