//go:build long

package reprisetest_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
)

type (
	voteOfOld struct {
		Who  string
		Veto bool `json:",omitzero"`
	}
	voteRenamed struct {
		Who    string
		Vetoed bool `json:",omitzero"`
	}
	voteTraced struct {
		voteOfOld
		Trace struct{ ID int } `json:",omitzero"`
	}
)

// ballot takes a vote in each way that code can. No other release learns of its messages, as if they were long forgotten.
func ballot[Vote any](o *reprise.Orchestration, _ int) (int, error) {
	reprise.NewUpdate[Vote, int]("handled").Handle(o, func(Vote) (int, error) { return 0, nil })
	event, update := reprise.NewEvent[Vote]("event").Receive(o), reprise.NewUpdate[Vote, int]("received").Receive(o)
	o.Go(func(o *reprise.Orchestration) {
		if asked, err := update.Await(o); err == nil {
			asked.Reply(0, nil)
		}
	})
	o.Go(func(o *reprise.Orchestration) { _, _ = event.Await(o) })
	_, err := reprise.NewEvent[int]("end").Await(o)
	return 0, err
}

func TestAReplayKeepsTheFieldsOfTheFirstReading(t *testing.T) {
	approve := reprise.NewOrchestrator[int, int]("approve")
	for _, way := range []string{"event", "handled", "received"} {
		bothWays(t, func(t *testing.T, start starter) {
			r, code := reprise.NewRegistry(), ballot[voteOfOld]
			reprise.Bind(r, approve, func(o *reprise.Orchestration, in int) (int, error) { return code(o, in) })
			s := mayPark(start)(t, r)
			ctx, c := t.Context(), s.Client()
			run, err := client.Run(ctx, c, approve, 1)
			succeeds(t, err)
			vote := reprise.Raw(`{"Who":"ann","Veto":true,"Trace":{"ID":1,"Span":2}}`)
			if way == "event" {
				err = client.Raise(ctx, c, run.ID(), reprise.NewEvent[reprise.Raw](way), vote)
			} else {
				_, err = client.Update(ctx, c, run.ID(), reprise.NewUpdate[reprise.Raw, int](way), vote)
			}
			succeeds(t, err)
			for i, release := range []func(*reprise.Orchestration, int) (int, error){ballot[voteOfOld], ballot[voteTraced], ballot[voteRenamed]} {
				time.Sleep(time.Minute) // simulated, as below
				code = release
				s.killCode()
				succeeds(t, c.RaiseEvent(ctx, run.ID(), "other", nil))
				time.Sleep(10 * time.Minute)
				answer, err := c.Why(ctx, run.ID())
				succeeds(t, err)
				if text := answer.String(); strings.Contains(text, `"Veto"`) != (i == 2) || strings.Contains(text, "Trace") || strings.Contains(text, "Span") {
					t.Errorf("%s, release %d: %s", way, i, text)
				}
			}
		})
	}
}

func TestARewindKeepsWhatAMessageHasDropped(t *testing.T) {
	approve, vote := reprise.NewOrchestrator[int, int]("approve"), reprise.NewEvent[voteOfOld]("vote")
	book, pay := reprise.NewActivity[int, int]("book"), reprise.NewActivity[int, int]("pay")
	bothWays(t, func(t *testing.T, start starter) {
		r, refusal := reprise.NewRegistry(), reprise.NonRetryable(errors.New("declined"))
		reprise.Bind(r, book, func(context.Context, int) (int, error) { return 0, nil })
		reprise.Bind(r, pay, func(context.Context, int) (int, error) { return 0, refusal })
		reprise.Bind(r, approve, func(o *reprise.Orchestration, _ int) (int, error) {
			if _, err := vote.Await(o); err != nil {
				return 0, err
			}
			booked, paid := book.Start(o, 1), pay.Start(o, 1)
			if _, err := booked.Await(o); err != nil {
				return 0, err
			}
			return paid.Await(o)
		})
		ctx, c := t.Context(), start(t, r).Client()
		run, err := client.Run(ctx, c, approve, 1)
		succeeds(t, err)
		succeeds(t, c.RaiseEvent(ctx, run.ID(), "vote", history.Payload(`{"Who":"ann","Trace":1}`)))
		if _, err := run.Result(ctx); err == nil {
			t.Fatal("the run has completed")
		}
		refusal = nil
		succeeds(t, run.Rewind(ctx, "repaired"))
		_, err = run.Result(ctx)
		succeeds(t, err)
	})
}

func TestAMessageWithoutDataCountsAsAnEmptyObject(t *testing.T) {
	type keep struct {
		Why string `json:",omitzero"`
	}
	erase := reprise.NewOrchestrator[int, int]("erase")
	bothWays(t, func(t *testing.T, start starter) {
		r := reprise.NewRegistry()
		reprise.Bind(r, erase, func(o *reprise.Orchestration, _ int) (int, error) {
			reprise.NewQuery[keep, int]("look").Handle(o, func(keep) (int, error) { return 0, nil })
			note := reprise.NewUpdate[map[string]int, int]("note")
			note.Check(o, func(map[string]int) error { return nil })
			note.Handle(o, func(m map[string]int) (int, error) { m["a"] = 1; return 0, nil })
			return reprise.Race(o, reprise.NewEvent[voteOfOld]("vote").Receive(o), reprise.NewEvent[keep]("keep").Receive(o), o.Timer(time.Hour))
		})
		ctx, c := t.Context(), start(t, r).Client()
		run, err := client.Run(ctx, c, erase, 1)
		succeeds(t, err)
		_, err = client.Update(ctx, c, run.ID(), reprise.NewUpdate[reprise.None, int]("note"), reprise.None{})
		succeeds(t, err)
		_, err = client.Query(ctx, c, run.ID(), reprise.NewQuery[reprise.None, int]("look"), reprise.None{})
		succeeds(t, err)
		succeeds(t, c.RaiseEvent(ctx, run.ID(), "vote", nil))
		succeeds(t, c.RaiseEvent(ctx, run.ID(), "keep", nil))
		if first, err := run.Result(ctx); first != 1 || err != nil {
			t.Errorf("got %d, %v", first, err)
		}
	})
}
