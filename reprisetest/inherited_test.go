//go:build long

package reprisetest_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/reprisetest"
	"github.com/reprise-run/reprise/schedule"
)

// The tenant reaches all descendants, also after a continue-as-new, and comes with events and updates.
func TestTagsReachDescendantsAndMessages(t *testing.T) {
	var (
		top    = reprise.NewOrchestrator[int, []string]("top")
		kid    = reprise.NewOrchestrator[string, reprise.None]("kid")
		look   = reprise.NewActivity[reprise.None, string]("look")
		told   = reprise.NewEvent[string]("told")
		change = reprise.NewUpdate[reprise.None, string]("change")
	)
	bothWays(t, func(t *testing.T, start starter) {
		r := reprise.NewRegistry(reprise.InheritTags("tenant"))
		reprise.Bind(r, look, func(ctx context.Context, _ reprise.None) (string, error) {
			return fmt.Sprint(reprise.AttemptWithoutKey(ctx).Tags), nil
		})
		reprise.Bind(r, kid, func(o *reprise.Orchestration, how string) (reprise.None, error) {
			plain, err := look.Call(o, reprise.None{})
			local, errLocal := look.Call(o, reprise.None{}, reprise.Local())
			return reprise.None{}, errors.Join(err, errLocal, told.Send(o, "top", how+" "+plain+" "+local))
		})
		reprise.Bind(r, top, func(o *reprise.Orchestration, round int) (heard []string, err error) {
			change.Check(o, func(reprise.None) error {
				if o.MessageTags()["tenant"] != o.Tags()["tenant"] {
					return errors.New("another tenant")
				}
				return nil
			})
			change.Handle(o, func(reprise.None) (string, error) { return o.MessageTags()["tenant"], nil })
			if round == 0 {
				return nil, top.ContinueAsNew(o, 1)
			}
			kid.Start(o, "child")
			kid.Start(o, "own", reprise.ChildTags(map[string]string{"tenant": "own"}))
			if _, err := kid.StartDetached(o, "detached"); err != nil {
				return nil, err
			}
			for len(heard) < 6 && err == nil {
				var text string
				text, err = told.Await(o)
				heard = append(heard, text+" from "+o.MessageTags()["tenant"])
			}
			slices.Sort(heard)
			return heard, err
		})
		s, tenant, ctx := start(t, r), "acme", t.Context()
		c := s.clientWith(t, client.WithInterceptor(func(next client.Handler) client.Handler {
			return func(ctx context.Context, call *client.Call) error {
				call.Tags["tenant"], call.MessageTags = tenant, map[string]string{"tenant": tenant}
				return next(ctx, call)
			}
		}))
		h, err := client.RunAndRaise(ctx, c, top, 0, told, "carried", client.WithID("top"), client.WithTags(map[string]string{"private": "1"}))
		if err != nil {
			t.Fatal(err)
		}
		if got, err := client.Update(ctx, c, "top", change, reprise.None{}); got != "acme" || err != nil {
			t.Errorf("the update got %q, %v", got, err)
		}
		tenant = "other"
		if _, err := client.Update(ctx, c, "top", change, reprise.None{}); !errors.Is(err, client.ErrRefused) {
			t.Errorf("the update of another tenant: %v", err)
		}
		if err := client.Raise(ctx, c, "top", told, "raised"); err != nil {
			t.Fatal(err)
		}
		tenant = strings.Repeat("x", 2000)
		if err := client.Raise(ctx, c, "top", told, "large"); !errors.Is(err, client.ErrInvalid) {
			t.Errorf("an event with large tags: %v", err)
		}
		s.killCode()
		if err := client.Raise(ctx, s.Client(), "top", told, "plain"); err != nil {
			t.Fatal(err)
		}
		want := []string{
			"carried from acme",
			"child map[tenant:acme] map[tenant:acme] from acme",
			"detached map[tenant:acme] map[tenant:acme] from acme",
			"own map[tenant:own] map[tenant:own] from own",
			"plain from ",
			"raised from other",
		}
		if got, err := client.Attach(s.Client(), top, h.ID()).Result(ctx); err != nil || !slices.Equal(got, want) {
			t.Errorf("got %q, %v", got, err)
		}
	})
}

// clientWith returns another client of the node.
func (s *site) clientWith(t *testing.T, opts ...client.Option) *client.Client {
	c, err := client.Dial([]string{client.DefaultAddress}, append(opts, client.WithDialer(func(ctx context.Context, _ string) (net.Conn, error) { return s.Dial(ctx) }))...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	return c
}

// Three releases name no default, version 1 and version 2. Each run keeps its function, also when it continues as new.
func TestDefaultVersionIsForNewRuns(t *testing.T) {
	var (
		order = reprise.NewOrchestrator[bool, string]("order")
		price = reprise.NewUpdate[reprise.None, string]("price")
		next  = reprise.NewEvent[reprise.None]("next")
	)
	release := func(byDefault string) *reprise.Registry {
		r := reprise.NewRegistry()
		for _, version := range []string{"", "1", "2"} {
			reprise.Bind(r, order.Version(version), func(o *reprise.Orchestration, continued bool) (string, error) {
				price.Handle(o, func(reprise.None) (string, error) { return version, nil })
				if continued {
					return version, nil
				}
				if _, err := next.Await(o); err != nil {
					return "", err
				}
				return "", order.ContinueAsNew(o, true)
			})
		}
		if byDefault != "" {
			reprise.DefaultVersion(r, order.Version(byDefault))
		}
		return r
	}
	synctest.Test(t, func(t *testing.T) {
		s, ctx := &site{Node: reprisetest.Start(t, release(""), reprisetest.Plain()), host: "w1"}, t.Context()
		runs := map[string]client.Handle[string]{}
		kill := func() {}
		for _, want := range []string{"", "1", "2"} {
			kill()
			kill = s.runWorker(t, release(want))
			h, got, err := client.RunAndUpdate(ctx, s.Client(), order, false, price, reprise.None{}, client.WithID(reprise.InstanceID("o"+want)))
			if err != nil || got != want {
				t.Fatalf("version %q has answered, want %q: %v", got, want, err)
			}
			if in, err := h.Status(ctx); err != nil || in.Version != want {
				t.Errorf("the status has version %q, want %q: %v", in.Version, want, err)
			}
			runs[want] = h
		}
		for want, h := range runs {
			if err := client.Raise(ctx, s.Client(), h.ID(), next, reprise.None{}); err != nil {
				t.Fatal(err)
			}
			if got, err := h.Result(ctx); err != nil || got != want {
				t.Errorf("%s has ended in version %q: %v", h.ID(), got, err)
			}
		}
	})
}

// Each scheduled run adds to the last result, and passes over a failed run. The default version runs them.
func TestScheduledRunGetsTheLastResult(t *testing.T) {
	var (
		count = reprise.NewOrchestrator[reprise.None, int]("count")
		last  = reprise.NewActivity[reprise.None, int]("last")
	)
	bothWays(t, func(t *testing.T, start starter) {
		r, calls := reprise.NewRegistry(), atomic.Int32{}
		reprise.Bind(r, count.Version("1"), func(o *reprise.Orchestration, _ reprise.None) (int, error) {
			n, err := last.Call(o, reprise.None{})
			return n + 1, err
		})
		reprise.DefaultVersion(r, count.Version("1"))
		reprise.Bind(r, last, func(ctx context.Context, _ reprise.None) (int, error) {
			if calls.Add(1) == 2 {
				return 0, reprise.NewError("refused", "not today")
			}
			n, _, err := client.LastResult(ctx, client.From(ctx), "counter", count)
			return n, err
		})
		reprise.Schedule(r, "counter", count, reprise.None{}, reprise.Every(time.Minute), func(s *schedule.Spec) { s.Runs = 4 })
		s := start(t, r)
		if _, ok, err := client.LastResult(t.Context(), s.Client(), "other", count); ok || err != nil {
			t.Errorf("a schedule without runs: %v, %v", ok, err)
		}
		time.Sleep(5 * time.Minute)
		if n, ok, err := client.LastResult(t.Context(), s.Client(), "counter", count); n != 3 || !ok || err != nil {
			t.Errorf("got %d, %v, %v after %d runs", n, ok, err, calls.Load())
		}
	})
}
