//go:build long

package reprisetest_test

import (
	"context"
	"fmt"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
)

func TestASkippedEventShowsUntilOneFits(t *testing.T) {
	type approval struct {
		Approved bool
		By       string
	}
	decided, order := reprise.NewEvent[approval]("Decided"), reprise.NewOrchestrator[int, int]("order")
	bothWays(t, func(t *testing.T, start starter) {
		r := reprise.NewRegistry()
		reprise.Bind(r, order, func(o *reprise.Orchestration, _ int) (int, error) {
			for {
				if _, err := decided.Await(o); err != nil {
					return 0, err
				}
			}
		})
		s := start(t, r)
		ctx, c := t.Context(), s.Client()
		run, err := client.Run(ctx, c, order, 1)
		succeeds(t, err)
		shows := func(want bool) {
			t.Helper()
			for _, pause := range []time.Duration{5 * time.Second, time.Hour} { // it moves, and then it stands still
				time.Sleep(pause) // simulated; the overview must name it at both ages
				now, err := c.Overview(ctx)
				succeeds(t, err)
				in, err := c.Status(ctx, run.ID())
				succeeds(t, err)
				answer, err := c.Why(ctx, run.ID())
				succeeds(t, err)
				for _, text := range []string{fmt.Sprint(now.Troubles), fmt.Sprint(in.Causes), fmt.Sprint(answer.Chain[0].Cause)} {
					if strings.Contains(text, `"By" is missing`) != want || strings.Contains(text, "may be missing optional") != want {
						t.Errorf("want %t after %v: %s", want, pause, text)
					}
				}
				if strings.Contains(answer.Advice[0].Text, "again") != want {
					t.Errorf("want %t after %v: %v", want, pause, answer.Advice)
				}
			}
		}
		succeeds(t, c.RaiseEvent(ctx, run.ID(), "decided", history.Payload(`{"Approved":true,"id":"evt_1"}`)))
		shows(true)
		s.killCode()
		succeeds(t, c.RaiseEvent(ctx, run.ID(), "other", nil))
		shows(true)
		succeeds(t, client.Raise(ctx, c, run.ID(), decided, approval{true, "Ann"}))
		shows(false)
	})
}

func TestTheAdviceForARenamedFieldKeepsItsValue(t *testing.T) {
	type before struct{ Cents int }
	type after struct {
		Amount int `json:",omitempty"`
	}
	for _, place := range []string{"input", "activity", "result"} {
		bothWays(t, func(t *testing.T, start starter) {
			r, order := reprise.NewRegistry(), reprise.NewOrchestrator[before, int]("order")
			reprise.Bind(r, reprise.NewOrchestrator[after, int]("input"), func(*reprise.Orchestration, after) (int, error) { return 0, nil })
			reprise.Bind(r, reprise.NewActivity[after, int]("charge"), func(context.Context, after) (int, error) { return 0, nil })
			reprise.Bind(r, reprise.NewActivity[int, before]("price"), func(context.Context, int) (before, error) { return before{3000}, nil })
			reprise.Bind(r, order, func(o *reprise.Orchestration, in before) (int, error) {
				if place == "activity" {
					return reprise.NewActivity[before, int]("charge").Call(o, in)
				}
				price, err := reprise.NewActivity[int, after]("price").Call(o, 1)
				return price.Amount, err
			})
			if place == "input" {
				order = reprise.NewOrchestrator[before, int]("input")
			}
			ctx, c := t.Context(), mayPark(start)(t, r).Client()
			run, err := client.Run(ctx, c, order, before{3000})
			succeeds(t, err)
			time.Sleep(10 * time.Minute) // simulated; the run meets the new type
			answer, err := c.Why(ctx, run.ID())
			succeeds(t, err)
			advice := fmt.Sprint(answer.Advice)
			rename, ignore := strings.Index(advice, `json:"Cents"`), strings.Index(advice, "ignore=Cents")
			if !strings.Contains(answer.String(), `"Amount"`) || rename < 0 || ignore < rename || strings.Contains(advice, "withdraw") || strings.Contains(advice, "NAME") {
				t.Errorf("%s: %s %s", place, answer.String(), advice)
			}
		})
	}
}

func TestALinkAndACutStatusHoldNothingUp(t *testing.T) {
	type page struct{ Link *url.URL }
	bothWays(t, func(t *testing.T, start starter) {
		r, show := reprise.NewRegistry(), reprise.NewOrchestrator[page, page]("show")
		reprise.Bind(r, show, func(o *reprise.Orchestration, in page) (page, error) { return in, o.SetCustomStatus("Grüße"[:3]) })
		ctx, c := t.Context(), start(t, r).Client()
		link := &url.URL{Scheme: "https", Host: "shop.example", Path: "/a b"}
		run, err := client.Run(ctx, c, show, page{link})
		succeeds(t, err)
		if got, err := run.Result(ctx); err != nil || *got.Link != *link {
			t.Errorf("got %v, %v", got, err)
		}
		link.User = url.User("ann")
		if _, err := client.Run(ctx, c, show, page{link}); err == nil || !strings.Contains(err.Error(), "url.Userinfo") {
			t.Errorf("a link with a user gives %v", err)
		}
	})
}
