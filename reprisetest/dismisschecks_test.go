package reprisetest_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/timeline"
)

// subscription bills the invoices that it gets as events. The outcome of each charge is unknown. Invoice 0 lets it
// continue as new, and a negative one is charged by a local activity.
type subscription struct {
	t    *testing.T
	c    *client.Client
	keys sync.Map // the invoices, by idempotency key
}

func subscribe(t *testing.T, start starter) *subscription {
	s, r := &subscription{t: t}, reprise.NewRegistry()
	charge, invoices := reprise.NewActivity[int, reprise.None]("card.charge"), reprise.NewEvent[int]("invoice")
	billing := reprise.NewOrchestrator[int, reprise.None]("billing")
	reprise.Bind(r, charge, reprise.NoOutput(func(ctx context.Context, invoice int) error {
		s.keys.Store(reprise.Attempt(ctx).Key, invoice)
		return reprise.NonRetryable(reprise.ErrOutcomeUnknown)
	}))
	reprise.Bind(r, billing, func(o *reprise.Orchestration, _ int) (none reprise.None, _ error) {
		for {
			invoice, err := invoices.Await(o)
			if err != nil {
				return none, err
			}
			if invoice == 0 {
				return none, billing.ContinueAsNew(o, 0)
			}
			opts := []reprise.ActivityOption{reprise.Retry(2, time.Second)}
			if invoice < 0 {
				opts = append(opts, reprise.Local())
			}
			if _, err := charge.Call(o, invoice, opts...); !errors.Is(err, reprise.ErrOutcomeUnknown) {
				return none, err
			}
		}
	})
	s.c = start(t, r).Client()
	if _, err := client.Run(t.Context(), s.c, billing, 0, client.WithID("s")); err != nil {
		t.Fatal(err)
	}
	return s
}

func (s *subscription) bill(invoices ...int) {
	s.t.Helper()
	for _, invoice := range invoices {
		if err := s.c.RaiseEvent(s.t.Context(), "s", "invoice", history.Payload(fmt.Sprint(invoice))); err != nil {
			s.t.Fatal(err)
		}
		time.Sleep(10 * time.Second) // simulated; the run gets as far as it can
	}
}

// want compares the invoices to which the keys of the steps lead, and the number of kept executions. The history of
// each step must be there.
func (s *subscription) want(invoices string, kept int) client.Instance {
	s.t.Helper()
	in, err := s.c.Status(s.t.Context(), "s")
	if err != nil {
		s.t.Fatal(err)
	}
	var got []string
	for _, step := range in.ToCheck {
		if step.More > 0 {
			got = append(got, step.String())
			continue
		}
		invoice, _ := s.keys.Load(step.Key)
		got = append(got, fmt.Sprint(invoice))
		found := false
		for e, err := range s.c.History(s.t.Context(), "s", step.Execution) {
			if err != nil {
				s.t.Fatalf("the history of %+v: %v", step, err)
			}
			scheduled, ok := e.Body.(*history.TaskScheduled)
			found = found || e.ID == step.TaskID && (!ok || string(scheduled.Input) == fmt.Sprint(invoice))
		}
		if !found {
			s.t.Errorf("the history lacks %+v", step)
		}
	}
	if strings.Join(got, " ") != invoices || len(in.Earlier) != kept {
		s.t.Fatalf("got the invoices %q and %d executions, want %q and %d: %+v", got, len(in.Earlier), invoices, kept, in.ToCheck)
	}
	return in
}

func (s *subscription) dismiss(seen client.Instance) {
	s.t.Helper()
	if err := s.c.DismissChecks(s.t.Context(), "s", history.LastListed(seen.ToCheck)); err != nil {
		s.t.Fatal(err)
	}
}

func TestStepsToCheckOfAnEternalRun(t *testing.T) {
	bothWays(t, func(t *testing.T, start starter) {
		s := subscribe(t, start)
		s.bill(0, 1, -2, 0, 0, 3)
		seen := s.want("1 -2 3", 1)
		answer, err := s.c.Why(t.Context(), "s")
		for _, command := range []string{"history s --execution " + string(seen.Earlier[0].ID), "dismiss s --kind check --until " + seen.ToCheck[2].Time.UTC().Format(time.RFC3339Nano)} {
			if err != nil || !strings.Contains(fmt.Sprint(answer.Advice), command) {
				t.Errorf("why lacks %q: %v, %v", command, answer.Advice, err)
			}
		}

		s.bill(4)
		s.dismiss(seen)
		s.want("4", 0)
		s.bill(5, 0) // the code names 3 again
		s.dismiss(seen)
		seen = s.want("4 5", 1)

		s.bill(6)
		if err := s.c.Terminate(t.Context(), "s", nil); err != nil {
			t.Fatal(err)
		}
		if _, err := s.c.Restart(t.Context(), "s", client.AllowRepeats()); err != nil {
			t.Fatal(err)
		}
		replaced := s.want("4 5 6", 2).Earlier[1].ID
		if _, err := s.c.TimelineOf(t.Context(), "s", replaced, timeline.Query{}); err != nil {
			t.Error(err)
		}
		s.dismiss(seen)
		s.dismiss(s.want("6", 1))
		if kept := s.want("", 1).Earlier[0].ID; kept != replaced {
			t.Errorf("it keeps the execution %s, want %s, which the restart has replaced", kept, replaced)
		}
		wantListedToCheck(t, s.c, 0, false)
		if err := s.c.DismissChecks(t.Context(), "s", time.Time{}); !errors.Is(err, client.ErrInvalid) {
			t.Errorf("without a time: %v", err)
		}
		if err := s.c.DismissChecks(t.Context(), "nobody", time.Now()); !errors.Is(err, client.ErrNotFound) {
			t.Errorf("without a run: %v", err)
		}
	})
}

func TestBoundsOfDismissedAndKeptSteps(t *testing.T) {
	bothWays(t, func(t *testing.T, start starter) {
		const most = history.MaxToCheck
		s := subscribe(t, start)
		s.bill(slices.Repeat([]int{7, 0}, most+2)...)
		s.dismiss(s.want(strings.Repeat("7 ", most)+"2 more", most))
		s.bill(slices.Repeat([]int{8}, most+2)...)
		seen := s.want(strings.Repeat("8 ", most)+"2 more", 0)
		s.dismiss(seen)
		s.bill(9)
		s.dismiss(seen)
		s.dismiss(s.want("9", 0))
		s.bill(slices.Repeat([]int{10}, most)...)
		seen = s.want(strings.Repeat("10 ", most-1)+"10", 0)
		s.bill(11)
		s.want(strings.Repeat("10 ", most-1)+"11 1 more", 0)
		s.dismiss(seen) // also the step that is only counted by now
		s.dismiss(s.want("11", 0))
		s.bill(0)
		s.want("", 0)
	})
}

func TestDismissedStepsHideNoNewOne(t *testing.T) {
	bothWays(t, func(t *testing.T, start starter) {
		s := subscribe(t, start)
		for invoice := 1; invoice <= 2*history.MaxToCheck+1; invoice++ {
			s.bill(invoice)
			s.dismiss(s.want(fmt.Sprint(invoice), 0))
		}
		s.bill(99, 0)
		s.want("99", 1)
	})
}

// A fork has no key for the steps that it has copied, wherever it begins. Its own steps have theirs.
func TestKeysOfTheStepsOfAFork(t *testing.T) {
	bothWays(t, func(t *testing.T, start starter) {
		s := subscribe(t, start)
		time.Sleep(time.Second) // simulated; the run takes its first turn
		begun := int(s.want("", 0).HistoryEvents)
		s.bill(1, -2, 3)
		for event, end := begun+1, int(s.want("1 -2 3", 0).HistoryEvents); event < end; event++ {
			id := history.InstanceID(fmt.Sprint("fork-", event))
			if _, err := s.c.ForkWith(t.Context(), "s", event, client.ForkOptions{ID: id, Undone: history.Undone("").AllowRepeats()}); err != nil {
				t.Fatal(err)
			}
			if err := s.c.RaiseEvent(t.Context(), id, "invoice", history.Payload("4")); err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Minute) // simulated; the fork gets as far as it can
			in, err := s.c.Status(t.Context(), id)
			if err != nil || len(in.ToCheck) == 0 {
				t.Fatalf("%s lists %v, %v", id, in.ToCheck, err)
			}
			for i, step := range in.ToCheck {
				invoice, used := s.keys.Load(step.Key)
				if step.Key != "" && !used || i == len(in.ToCheck)-1 && invoice != 4 {
					t.Errorf("step %d of %s has the key %q of invoice %v", i, id, step.Key, invoice)
				}
			}
		}
	})
}
