//go:build long

package reprisetest_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
)

// A freeze must not make a running activity fail, also not one that needs the cluster.
func TestActivityCallsAFreezingCluster(t *testing.T) {
	bothWays(t, func(t *testing.T, start starter) {
		echo := reprise.NewOrchestrator[string, string]("echo")
		ask := reprise.NewActivity[string, string]("ask")
		outer := reprise.NewOrchestrator[string, string]("outer")
		running, freezing := make(chan struct{}), make(chan struct{})
		r := reprise.NewRegistry()
		reprise.Bind(r, echo, func(_ *reprise.Orchestration, word string) (string, error) { return word, nil })
		reprise.Bind(r, ask, func(ctx context.Context, word string) (string, error) {
			close(running)
			<-freezing
			return client.Execute(ctx, client.From(ctx), echo, word)
		})
		reprise.Bind(r, outer, func(o *reprise.Orchestration, word string) (string, error) {
			return ask.Call(o, word, reprise.AtMostOnce())
		})
		ctx, c := t.Context(), start(t, r).Client()
		h, err := client.Run(ctx, c, outer, "hello")
		if err != nil {
			t.Fatal(err)
		}
		<-running
		version, err := c.BeginFreeze(ctx)
		if err != nil {
			t.Error(err)
		}
		if _, err := client.Run(ctx, c, echo, "early"); !errors.Is(err, client.ErrFrozen) || !errors.Is(err, client.ErrUnavailable) {
			t.Errorf("the start of a client: %v", err)
		}
		close(freezing)
		if err := c.AwaitFreeze(ctx, version, nil); err != nil {
			t.Fatal(err)
		}
		if _, err := client.Run(ctx, client.From(client.ContextWith(ctx, c)), echo, "late"); !errors.Is(err, client.ErrFrozen) {
			t.Errorf("the start of a forgotten activity in the frozen cluster: %v", err)
		}
		if err := c.ThawCluster(ctx); err != nil {
			t.Fatal(err)
		}
		if got, err := h.Result(ctx); err != nil || got != "hello" {
			t.Errorf("got %q, %v", got, err)
		}
	})
}

// An activity ends in a freeze as it would without one.
func TestActivitiesEndInAFreeze(t *testing.T) {
	other := reprise.NewOrchestrator[reprise.None, reprise.None]("other")
	for name, c := range map[string]struct {
		option reprise.ActivityOption
		work   func(context.Context) error
		want   error
	}{
		"by its time limit": {reprise.ScheduleToClose(time.Second), func(ctx context.Context) error {
			<-ctx.Done()
			return ctx.Err()
		}, reprise.ErrTimeout},
		"a local one that calls the cluster": {reprise.Local(), func(ctx context.Context) error {
			time.Sleep(time.Second) // of simulated time, until the freeze waits only for turns
			_, err := client.Run(ctx, client.From(ctx), other, reprise.None{})
			return err
		}, nil},
	} {
		t.Run(name, func(t *testing.T) {
			bothWays(t, func(t *testing.T, start starter) {
				work := reprise.NewActivity[reprise.None, reprise.None]("work")
				outer := reprise.NewOrchestrator[reprise.None, bool]("outer")
				r, running := reprise.NewRegistry(), make(chan struct{})
				reprise.Bind(r, other, func(_ *reprise.Orchestration, none reprise.None) (reprise.None, error) { return none, nil })
				reprise.Bind(r, work, func(ctx context.Context, none reprise.None) (reprise.None, error) {
					close(running)
					return none, c.work(ctx)
				})
				reprise.Bind(r, outer, func(o *reprise.Orchestration, none reprise.None) (bool, error) {
					if _, err := work.Call(o, none, c.option); !errors.Is(err, c.want) {
						return false, err
					}
					return true, nil
				})
				api := start(t, r).Client()
				ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
				defer cancel()
				h, err := client.Run(ctx, api, outer, reprise.None{})
				if err != nil {
					t.Fatal(err)
				}
				<-running
				if err := errors.Join(api.FreezeCluster(ctx), api.ThawCluster(ctx)); err != nil {
					t.Fatal(err)
				}
				if right, err := h.Result(ctx); !right {
					t.Errorf("the activity ended with %v, want %v", err, c.want)
				}
			})
		})
	}
}
