//go:build long

package reprisetest_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/preflight"
	"github.com/reprise-run/reprise/timeline"
)

var (
	// almanac returns its edition after an event and a step. The event may name a version with which it continues.
	almanac      = reprise.NewOrchestrator[reprise.None, int]("almanac")
	printAlmanac = reprise.NewActivity[reprise.None, reprise.None]("print")
)

// almanacs has version 1 in edition 1, and the default version 2 in the edition of the registry. The first step fails.
func almanacs(edition int) *reprise.Registry {
	r, repaired := reprise.NewRegistry(reprise.Edition(edition)), new(atomic.Bool)
	reprise.Bind(r, printAlmanac, func(_ context.Context, none reprise.None) (_ reprise.None, err error) {
		if !repaired.Swap(true) {
			err = errors.New("no paper")
		}
		return none, err
	})
	code := func(o *reprise.Orchestration, none reprise.None) (int, error) {
		next, err := statement.Await(o)
		if err != nil {
			return 0, err
		} else if next != "" {
			return 0, almanac.ContinueAsNew(o, none, reprise.NextVersion(next))
		}
		_, err = printAlmanac.Call(o, none)
		return o.Edition(), err
	}
	reprise.Bind(r, almanac.Version("1").Edition(1), code)
	reprise.Bind(r, almanac.Version("2"), code)
	reprise.DefaultVersion(r, almanac.Version("2"))
	return r
}

func TestEditionThroughTheLifeOfARun(t *testing.T) {
	bothWays(t, func(t *testing.T, start starter) {
		c, ctx := start(t, almanacs(2)).Client(), t.Context()
		inUse := func(want ...string) {
			t.Helper()
			time.Sleep(5 * time.Second)
			uses, err := c.CodeInUse(ctx)
			var got []string
			for _, u := range uses {
				got = append(got, u.Editions())
			}
			if err != nil || !slices.Equal(got, want) {
				t.Errorf("the editions %q are in use, want %q: %v", got, want, err)
			}
		}
		endsIn := func(id reprise.InstanceID, want int) {
			t.Helper()
			if got, err := client.Attach(c, almanac, id).Result(ctx); got != want || err != nil {
				t.Errorf("%s has edition %d, want %d: %v", id, got, want, err)
			}
		}
		_, err := client.Run(ctx, c, almanac, reprise.None{}, client.WithID("a"))
		succeeds(t, err)
		inUse("2")
		succeeds(t, client.Raise(ctx, c, "a", statement, "1"))
		inUse("0 or 1")
		succeeds(t, client.Raise(ctx, c, "a", statement, "2"))
		inUse("2")
		if report, err := preflight.Run(ctx, c, almanacs(0)); err != nil || report.WouldPark != 0 {
			t.Errorf("preflight of a rollback: %+v, %v", report, err)
		}
		succeeds(t, client.Raise(ctx, c, "a", statement, ""))
		inUse()
		succeeds(t, c.Rewind(ctx, "a", ""))
		endsIn("a", 2)
		line, err := c.Timeline(ctx, "a", timeline.Query{})
		if err != nil || slices.ContainsFunc(line.Rows, func(r timeline.Row) bool { return r.Task == 0 }) {
			t.Errorf("the timeline shows the record: %+v, %v", line.Rows, err)
		}

		const endOfFirstTurn = 3
		if _, err := c.Fork(ctx, "a", endOfFirstTurn, "b"); !errors.Is(err, client.ErrRefused) {
			t.Errorf("a fork without the consent to repeats: %v", err)
		}
		_, err = c.ForkWith(ctx, "a", endOfFirstTurn, client.ForkOptions{ID: "b", Undone: history.Undone("").AllowRepeats()})
		_, errRestart := c.Restart(ctx, "a")
		succeeds(t, err, errRestart)
		inUse("2")
		for _, id := range []reprise.InstanceID{"a", "b"} {
			succeeds(t, client.Raise(ctx, c, id, statement, ""))
			endsIn(id, 2)
		}
	})
}

// The messages pile up in the history while the code sleeps, or in the inbox while the run is suspended.
func TestEditionKeepsTheOrderAcrossContinueAsNew(t *testing.T) {
	relay := reprise.NewOrchestrator[bool, string]("relay")
	messages := strings.Fields("a? b c? d? e f g? end")
	bothWays(t, func(t *testing.T, start starter) {
		r := reprise.NewRegistry(reprise.Edition(2))
		reprise.Bind(r, relay, func(o *reprise.Orchestration, listens bool) (_ string, err error) {
			if question.Check(o, func(string) error { return nil }); !listens {
				if err := o.Sleep(time.Minute); err != nil {
					return "", err
				}
				return "", relay.ContinueAsNew(o, true)
			}
			var heard []string
			question.Handle(o, func(text string) (reprise.None, error) { heard = append(heard, text); return reprise.None{}, nil })
			for text := ""; text != "end" && err == nil; heard = append(heard, text) {
				text, err = statement.Await(o)
			}
			return strings.Join(heard, " "), err
		})
		c, ctx := start(t, r).Client(), t.Context()
		for stallsAt := range len(messages) + 1 {
			id, err := c.Start(ctx, relay.Name(), nil)
			succeeds(t, err)
			for i, text := range messages {
				if time.Sleep(time.Second); i == stallsAt {
					succeeds(t, c.Suspend(ctx, id, ""))
					time.Sleep(time.Minute)
				}
				if strings.HasSuffix(text, "?") {
					go client.Update(ctx, c, id, question, text) // the output shows that it was taken
				} else {
					succeeds(t, client.Raise(ctx, c, id, statement, text))
				}
			}
			succeeds(t, c.Resume(ctx, id, ""))
			if got, err := client.Attach(c, relay, id).Result(ctx); got != strings.Join(messages, " ") || err != nil {
				t.Errorf("with a stall before message %d, it has heard %q: %v", stallsAt, got, err)
			}
		}
	})
}
