package main

import (
	"context"
	"fmt"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/examples/internal/local"
	"github.com/reprise-run/reprise/examples/internal/outside"
	"github.com/reprise-run/reprise/history"
)

type (
	Release struct {
		Version string
		Regions []string // the first one is deployed first
	}
	Target struct{ Region, Version string }
	Report struct {
		Installed []string
		Failed    map[string]string // by region
	}
)

var (
	Rollout = reprise.NewOrchestrator[Release, Report]("children.rollout")
	Deploy  = reprise.NewOrchestrator[Target, reprise.None]("children.deploy")
	Drain   = reprise.NewActivity[Target, reprise.None]("children.drain", reprise.Retry(5, time.Second))
	Install = reprise.NewActivity[Target, reprise.None]("children.install", reprise.Retry(5, time.Second))
	Open    = reprise.NewActivity[Target, reprise.None]("children.open", reprise.Retry(5, time.Second))

	ErrNoNetwork = reprise.NewError("children.no_network", "there is no network")
)

// deployID returns the instance ID of the deployment to a region.
func deployID(rollout history.InstanceID, region string) history.InstanceID {
	return rollout + ":" + history.InstanceID(region)
}

func rollout(o *reprise.Orchestration, r Release) (Report, error) {
	start := func(region string) reprise.Future[reprise.None] {
		return Deploy.Start(o, Target{region, r.Version}, reprise.ChildID(deployID(o.InstanceID(), region)))
	}
	if _, err := start(r.Regions[0]).Await(o); err != nil {
		return Report{}, fmt.Errorf("first region, %s: %w", r.Regions[0], err)
	}
	report := Report{Installed: []string{r.Regions[0]}, Failed: map[string]string{}}
	rest := r.Regions[1:]
	var deploys []reprise.Future[reprise.None]
	for _, region := range rest {
		deploys = append(deploys, start(region))
	}
	for i, deploy := range deploys { // they run in parallel; this only collects their results
		if _, err := deploy.Await(o); err != nil {
			report.Failed[rest[i]] = err.Error()
			continue
		}
		report.Installed = append(report.Installed, rest[i])
	}
	if len(report.Failed) > 0 {
		return report, o.Canceled() // nil, unless a cancellation has stopped these regions
	}
	return report, nil
}

func deploy(o *reprise.Orchestration, t Target) error {
	for _, step := range []reprise.Activity[Target, reprise.None]{Drain, Install, Open} {
		if _, err := step.Call(o, t); err != nil {
			return fmt.Errorf("%s: %w", step.Name(), err)
		}
	}
	return nil
}

type regions struct{ world outside.World }

// step returns the function of an activity that does one step in a region.
func (r regions) step(what string) func(context.Context, Target) (reprise.None, error) {
	return func(ctx context.Context, t Target) (reprise.None, error) {
		if t.Region == "mars" {
			return reprise.None{}, reprise.NonRetryable(ErrNoNetwork)
		}
		_, err := r.world.Post(ctx, "/"+t.Region+"/"+what, t.Version)
		return reprise.None{}, err
	}
}

func bind(r *reprise.Registry, world outside.World) {
	reprise.Bind(r, Rollout, rollout)
	reprise.Bind(r, Deploy, reprise.NoOutput(deploy))
	reprise.Bind(r, Drain, regions{world}.step("drain"))
	reprise.Bind(r, Install, regions{world}.step("install"))
	reprise.Bind(r, Open, regions{world}.step("open"))
}

func main() {
	local.Run(bind, func(ctx context.Context, c *client.Client) error {
		release := Release{"1.2", []string{"faroe", "europe", "asia", "mars"}}
		h, err := client.Run(ctx, c, Rollout, release, client.WithID("rollout-1.2"))
		if err != nil {
			return err
		}
		report, err := h.Result(ctx)
		if err != nil {
			return err
		}
		fmt.Printf("installed in %v, failed in %v\n", report.Installed, report.Failed)
		asia, err := client.Attach(c, Deploy, deployID(h.ID(), "asia")).Status(ctx)
		if err != nil {
			return err
		}
		fmt.Printf("%s has a history of its own, of %d events\n", asia.ID, asia.HistoryEvents)
		return nil
	})
}
