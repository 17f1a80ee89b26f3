package worker

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/declared"
	"github.com/reprise-run/reprise/schedule"
)

// onlyDeclares reports whether the environment asks for [Worker.declareOnly].
func onlyDeclares() (bool, error) {
	text := os.Getenv("REPRISE_DECLARE_ONLY")
	only, err := strconv.ParseBool(cmp.Or(text, "false"))
	if err != nil {
		return false, fmt.Errorf("run a worker: REPRISE_DECLARE_ONLY is %q, want true or false", text)
	}
	return only, nil
}

// declareOnly is all that the job of a deployment does. It takes no work, because its end would cut activities off.
func (w *Worker) declareOnly(ctx context.Context) error {
	var refused error
	hub := w.hub()
	hub.Ready = nil
	hub.Reachable = func() bool { return true } // no connection logs why it waits
	hub.Final = func(err error) bool {
		hopeless := []error{client.ErrInvalid, client.ErrDenied, client.ErrUnauthenticated, client.ErrTLS, client.ErrClosed}
		final := !errors.Is(err, client.ErrIssuerDown) && slices.ContainsFunc(hopeless, func(kind error) bool { return errors.Is(err, kind) })
		if final {
			refused = err
		}
		return final
	}
	declared.New(hub, w.registry, w.inner.Log()).Declare(ctx)
	if refused != nil {
		return fmt.Errorf("declare queues and schedules: %w", refused)
	}
	if ctx.Err() != nil { // not wrapped: many programs take context.Canceled for a clean stop, and exit with 0
		return errors.New("declare queues and schedules: stopped before the cluster had accepted all of them")
	}
	w.inner.Log().Info("declared queues and schedules, and took no work because of REPRISE_DECLARE_ONLY",
		"queues", len(w.registry.Queues()), "schedules", len(w.registry.Schedules()))
	return nil
}

func (w *Worker) hub() declared.Hub {
	c := w.client.UsingCodec(w.registry.Codec()) // with its keys, the task hub accepts a raw input
	schedules := c.Schedules()
	return declared.Hub{
		Release: w.inner.Release(),
		Get: func(ctx context.Context, name string) (schedule.View, bool, error) {
			known, err := schedules.Get(ctx, name)
			if errors.Is(err, client.ErrNotFound) {
				return known, false, nil
			}
			return known, err == nil, explainDenied(err)
		},
		Declare: func(ctx context.Context, spec schedule.Spec) (bool, error) {
			done, err := client.Do(ctx, c, api.DeclareSchedule, api.ScheduleDeclaration{
				ScheduleParams: api.ScheduleParams{Schedule: spec.Name, Spec: spec}, Release: w.inner.Release(),
			})
			if errors.Is(err, client.ErrNotSupported) { // a node of release 0.6
				err = schedules.Create(ctx, spec)
				if done.Changed = err == nil; errors.Is(err, client.ErrExists) {
					err = nil
				}
			}
			return done.Changed, explainDenied(err)
		},
		Ready: func() bool { return w.inner.Serving() == nil },
		DeclareQueue: func(ctx context.Context, d history.QueueDeclaration) (bool, error) {
			done, err := client.Do(ctx, c, api.DeclareQueue, api.QueueDeclaration(d))
			return done.Follows, err
		},
		Final:     func(err error) bool { return errors.Is(err, client.ErrInvalid) || errors.Is(err, client.ErrDenied) },
		Reachable: w.inner.Connected,
	}
}

// explainDenied names the role that does it all. The node names only that for one call.
func explainDenied(err error) error {
	if errors.Is(err, client.ErrDenied) {
		return fmt.Errorf("a worker needs the role operate to declare schedules; it does its other work without it: %w", err)
	}
	return err
}
