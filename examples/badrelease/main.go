package main

import (
	"context"
	"errors"
	"fmt"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/examples/internal/local"
	"github.com/reprise-run/reprise/examples/internal/outside"
	"github.com/reprise-run/reprise/preflight"
)

var (
	Place     = reprise.NewOrchestrator[string, reprise.None]("badrelease.place")
	Notify    = reprise.NewActivity[string, int]("badrelease.notify")
	Charge    = reprise.NewActivity[string, int]("badrelease.charge")
	Delivered = reprise.NewEvent[reprise.None]("delivered")
)

// place1 is release 1.
func place1(o *reprise.Orchestration, item string) (reprise.None, error) {
	if _, err := Charge.Call(o, item); err != nil {
		return reprise.None{}, err
	}
	return Delivered.Await(o)
}

// place2 is the bad release: the orders of release 1 lack its new step.
func place2(o *reprise.Orchestration, item string) (reprise.None, error) {
	if _, err := Notify.Call(o, item); err != nil {
		return reprise.None{}, err
	}
	return place1(o, item)
}

// place3 fits the orders of both. Those of release 2 have recorded the step, and new ones get the patch.
func place3(o *reprise.Orchestration, item string) (reprise.None, error) {
	if o.Recorded(Notify) || o.Patched("notify-first") {
		return place2(o, item)
	}
	return place1(o, item)
}

var releases = map[string]func(*reprise.Orchestration, string) (reprise.None, error){"1": place1, "2": place2, "3": place3}

// bind returns the function that binds the code of a release.
func bind(release string) func(*reprise.Registry, outside.World) {
	return func(r *reprise.Registry, world outside.World) {
		reprise.Bind(r, Place, releases[release])
		reprise.Bind(r, Charge, func(ctx context.Context, item string) (int, error) { return world.Post(ctx, "/charges", item) })
		if release != "1" {
			reprise.Bind(r, Notify, func(ctx context.Context, item string) (int, error) { return world.Post(ctx, "/letters", item) })
		}
	}
}

// check prints whether a release fits the open orders.
func check(ctx context.Context, c *client.Client, release string) error {
	registry := reprise.NewRegistry()
	reprise.Bind(registry, Place, releases[release])
	report, err := preflight.Run(ctx, c, registry)
	if err == nil || errors.Is(err, preflight.ErrMismatch) {
		fmt.Printf("\nRelease %s:\n%v\n", release, report)
	}
	return err
}

func main() {
	local.Run(bind("1"), func(ctx context.Context, c *client.Client) error {
		if _, err := client.Run(ctx, c, Place, "lamp", client.WithID("order-42")); err != nil {
			return err
		}
		if _, err := c.WaitStart(ctx, "order-42"); err != nil {
			return err
		}
		if err := check(ctx, c, "2"); !errors.Is(err, preflight.ErrMismatch) {
			return err
		}
		return check(ctx, c, "3")
	})
}
