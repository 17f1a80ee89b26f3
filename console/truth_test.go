//go:build long

package console_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/console"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/reprisetest"
	"github.com/reprise-run/reprise/timeline"
)

// All sleeps in this file take the time of the bubble.

var (
	bill  = reprise.NewActivity[string, string]("bill", reprise.Retry(1, 0))
	post  = reprise.NewActivity[string, string]("post", reprise.Retry(1, 0))
	flaky = reprise.NewActivity[int, string]("flaky", reprise.Retry(9, time.Second))
)

// withOrder runs a test with other code for "order". The activities bill and post take a millisecond, and fail with
// their input unless that begins with "ok". flaky fails as often as its input says.
func withOrder(t *testing.T, code func(*reprise.Orchestration, string) (string, error), test func(*site)) {
	synctest.Test(t, func(t *testing.T) {
		r := reprise.NewRegistry()
		answer := func(_ context.Context, in string) (string, error) {
			if time.Sleep(time.Millisecond); strings.HasPrefix(in, "ok") { // simulated; the step gets a duration
				return in, nil
			}
			return "", reprise.NewError("refused", in)
		}
		reprise.Bind(r, bill, answer)
		reprise.Bind(r, post, answer)
		reprise.Bind(r, flaky, func(ctx context.Context, failures int) (string, error) {
			if reprise.Attempt(ctx).Number <= failures {
				return "", errors.New("busy")
			}
			return "", nil
		})
		reprise.Bind(r, order, code)
		c := reprisetest.Start(t, r).Client()
		test(&site{t, c.InTaskHub("shop"), console.New(c)})
	})
}

func (s *site) timeline(id history.InstanceID) timeline.Timeline {
	drawn, err := s.client.Timeline(s.t.Context(), id, timeline.Query{})
	s.must(err)
	return drawn
}

func (s *site) wantRows(id history.InstanceID, want string) {
	s.t.Helper()
	var got []string
	for _, r := range s.timeline(id).Rows {
		line := fmt.Sprint(r.Name, " ", r.State, " ", r.End.Sub(r.Begin).Round(time.Millisecond))
		if r.Kept {
			line += " kept"
		}
		got = append(got, line)
	}
	if strings.Join(got, "; ") != want {
		s.t.Errorf("the steps of %s are\n%s, want\n%s", id, strings.Join(got, "; "), want)
	}
}

func TestNowTellsCausesApart(t *testing.T) {
	withOrder(t, func(o *reprise.Orchestration, in string) (string, error) {
		if text, ok := strings.CutPrefix(in, "post "); ok {
			return post.Call(o, text)
		}
		return bill.Call(o, in)
	}, func(s *site) {
		inputs := slices.Concat(slices.Repeat([]string{"HTTP 503"}, 5), slices.Repeat([]string{"HTTP 402"}, 3), []string{"post HTTP 503", "post HTTP 503"})
		for name := range strings.FieldsSeq("ann bob eve joe kim lou max") {
			inputs = append(inputs, "customer "+name+" has no card")
		}
		for _, in := range inputs {
			_, err := client.Run(s.t.Context(), s.client, order, in)
			s.must(err)
		}
		want := map[string]int64{
			`customer <name> has no card (activity "bill")`: 7,
			`HTTP 503 (activity "bill")`:                    5, `HTTP 402 (activity "bill")`: 3, `HTTP 503 (activity "post")`: 2,
		}
		o, err := s.client.Overview(s.t.Context())
		s.must(err)
		got := map[string]int64{}
		for _, g := range o.Troubles {
			if got[g.Filter.Failure] = g.Count; !g.Exact {
				t.Errorf("the filter of %+v selects others", g)
			}
		}
		counted, err := s.client.CountBy(s.t.Context(), client.Filter{}, client.ByFailure)
		if s.must(err); fmt.Sprint(got) != fmt.Sprint(want) || fmt.Sprint(counted) != fmt.Sprint(want) {
			t.Errorf("Now has %v, and the count has %v; want %v", got, counted, want)
		}
		s.expect(s.ask("?hub=shop", nil), http.StatusOK, `has failed in activity "post"`)
	})
}

func TestChildThatStillRunsIsNotCanceled(t *testing.T) {
	withOrder(t, func(o *reprise.Orchestration, in string) (string, error) {
		if in == "child" {
			return goOn.Await(o)
		}
		order.Start(o, "child", reprise.ChildID(history.InstanceID(in+"-child")))
		return goOn.Await(o)
	}, func(s *site) {
		for id, want := range map[history.InstanceID]string{"alone": timeline.Unawaited, "together": timeline.Canceled} {
			s.start(id, `"`+string(id)+`"`)
			if id == "alone" {
				s.confirm(s.dialog("id=alone&action=terminate&without-children=yes", ""), `<span class="muted">unawaited`)
			} else {
				s.must(s.client.Terminate(s.t.Context(), id, nil))
			}
			child, err := s.client.Status(s.t.Context(), id+"-child")
			s.must(err)
			if got := s.timeline(id).Rows[0].State; got != want || child.Status.Ended() != (want == timeline.Canceled) {
				t.Errorf("the child of %s is %v, and shows as %s", id, child.Status, got)
			}
		}
	})
}

func TestWaitingSinceStays(t *testing.T) {
	touch := reprise.NewUpdate[int, int]("touch")
	withOrder(t, func(o *reprise.Orchestration, in string) (string, error) {
		touch.Handle(o, func(n int) (int, error) { return n, nil })
		if in == "child" {
			return goOn.Await(o)
		} else if in == "parks" { // after a rewind, because the second step gets another input
			_, _ = post.Call(o, "ok")
			return bill.Call(o, "ok at "+o.Now().String())
		}
		order.Start(o, "child")
		o.Timer(100 * 24 * time.Hour)
		for {
			if _, err := goOn.Await(o); err != nil {
				return "", err
			}
		}
	}, func(s *site) {
		ctx, began := s.t.Context(), time.Now()
		s.start("a", `""`)
		s.start("parked", `"parks"`)
		time.Sleep(time.Second) // simulated; both runs get as far as they can
		s.must(s.client.RewindWith(ctx, "parked", client.RewindOptions{Guard: &history.Guard{From: "post"}}))
		since := func(after string, id history.InstanceID, causes int, from time.Time) {
			t.Helper()
			in, err := s.client.Status(ctx, id)
			s.must(err)
			waits := slices.DeleteFunc(in.Causes, func(c history.Cause) bool { return c.Kind == history.WaitsForUpdate || c.Kind == history.WaitsForTurn })
			for _, c := range waits {
				want := began
				if c.Kind == history.WaitsForEvent {
					want = from
				}
				if c.Since.Sub(want).Abs() > time.Minute || len(waits) != causes {
					t.Errorf("after %s, one of %d waits is for %v since %v, want %v", after, len(waits), c, c.Since, want)
				}
			}
		}
		for what, disturb := range map[string]func() error{
			"an update":       func() error { _, err := s.client.AskUpdate(ctx, "a", "touch", []byte("1")); return err },
			"a skipped event": func() error { return s.client.RaiseEvent(ctx, "a", goOn.Name(), []byte("1")) },
			"a resume": func() error {
				return errors.Join(s.client.Suspend(ctx, "a", ""), s.client.Resume(ctx, "a", ""), s.client.Suspend(ctx, "parked", ""), s.client.Resume(ctx, "parked", ""))
			},
		} {
			time.Sleep(5 * time.Minute) // simulated; a begin that was reset would differ
			s.must(disturb())
			since(what, "a", 3, began)
			since(what, "parked", 1, began)
			if rows := s.timeline("a").Rows; rows[len(rows)-1].Begin.Sub(began) > time.Minute {
				t.Errorf("after %s, the last row is %+v", what, rows[len(rows)-1])
			}
		}
		s.expect(s.ask("instance?hub=shop&id=a", nil), http.StatusOK, `Waiting since <time datetime="`+began.UTC().Format("2006-01-02T15:04"))
		s.must(client.Raise(ctx, s.client, "a", goOn, ""))
		since("its event", "a", 3, time.Now())
	})
}

func TestKeptStepRanOnce(t *testing.T) {
	note := "ok"
	withOrder(t, func(o *reprise.Orchestration, in string) (string, error) {
		if in == "parallel" {
			_, err := reprise.All(o, post.Start(o, "down"), flaky.Start(o, 1))
			return "", err
		}
		_, err := post.Call(o, "down")
		if in == "same" {
			_, _ = bill.Call(o, "ok")
		} else {
			_, _ = bill.Call(o, note)
		}
		return "", err
	}, func(s *site) {
		const again = "post failed 1ms; post (before the rewind) failed 1ms; "
		cases := []struct{ id, decisions, want string }{
			{"same", "run-again=post", again + "bill done 1ms kept"},
			{"other", "run-again=post&keep-result=bill", again + "bill done 1ms kept"},
			{"failure", "keep-failure=post&keep-result=bill", "post failed 1ms kept; bill done 1ms kept"},
			{"parallel", "", "post failed 1ms; flaky done 1s; post (before the rewind) failed 1ms"},
		}
		for _, c := range cases {
			s.start(history.InstanceID(c.id), `"`+c.id+`"`)
		}
		note = "ok, in other words"
		for _, c := range cases {
			s.confirm(s.dialog("action=rewind&id="+c.id+"&"+c.decisions, ""), "")
			s.wantRows(history.InstanceID(c.id), c.want)
		}
		s.expect(s.ask("instance?hub=shop&id=other", nil), http.StatusOK, `<span class="muted">kept`)
		s.expect(s.ask("instance?hub=shop&id=other&view=history", nil), http.StatusOK, "completed, kept from before the rewind")
	})
}

func TestLongRunWithUndo(t *testing.T) {
	withOrder(t, func(o *reprise.Orchestration, _ string) (_ string, err error) {
		var saga reprise.Saga
		defer saga.Compensate(o, &err)
		reprise.Step(o, &saga, bill, post, "ok")
		for i := range 300 {
			if _, err := flaky.Call(o, map[int]int{7: 1, 250: 3}[i]); err != nil {
				return "", err
			}
		}
		return "", errors.New("out of stock")
	}, func(s *site) {
		s.start("a", `""`)
		time.Sleep(time.Minute) // simulated; the retries end
		drawn := s.timeline("a")
		if r := drawn.Retried; len(r) != 2 || r[0].Attempts != 4 || r[1].Attempts != 2 || drawn.RetriedSteps != 2 || drawn.Slowest[0].From != r[0].From {
			t.Errorf("retried: %+v\nslowest: %+v", r, drawn.Slowest)
		}
		for _, text := range []string{"Slowest steps", "Retried steps", `title="Undoes activity "bill"">undo`, "flaky × 300"} {
			s.expect(s.ask(payout, nil), http.StatusOK, text)
		}
		s.expect(s.ask("instance?"+s.clickOn(payout, "flaky<"), nil), http.StatusOK, "Attempt 3 failed")
	})
}

func TestRerunFromEachStep(t *testing.T) {
	withOrder(t, func(o *reprise.Orchestration, _ string) (string, error) {
		_, _ = bill.Call(o, "ok")
		return post.Call(o, "ok")
	}, func(s *site) {
		s.start("a", `""`)
		for _, r := range s.timeline("a").Rows {
			s.expect(s.ask(payout, nil), http.StatusOK, fmt.Sprintf(`href="./act?action=rewind&from=%d&hub=shop&id=a">Rerun from here`, r.Task))
		}
		s.handler = console.New(s.client, console.WithVisitors(func(context.Context, history.TaskHub) console.Visitor { return console.Visitor{} }))
		if page := s.ask("instance?"+s.clickOn(payout, "bill"), nil).Body.String(); strings.Contains(page, "Rerun") {
			t.Error("a visitor who may only read gets the link")
		}
	})
}
