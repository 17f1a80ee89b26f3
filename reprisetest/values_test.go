//go:build long

package reprisetest_test

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/preflight"
	"github.com/reprise-run/reprise/reprisetest"
)

// wantWait fails unless the run "b" is open, and one of its causes has the text.
func wantWait(t *testing.T, s *site, text string) {
	t.Helper()
	time.Sleep(10 * time.Second)
	in, err := s.Client().Status(t.Context(), "b")
	if err != nil || in.Status.Ended() || !slices.ContainsFunc(in.Causes, func(c history.Cause) bool { return strings.Contains(c.Reason+c.LastFailure, text) }) {
		t.Errorf("the run is %v, and waits for %+v, %v; want %q", in.Status, in.Causes, err, text)
	}
}

func startB(t *testing.T, s *site, name string, input history.Payload) {
	t.Helper()
	if _, err := s.Client().Start(t.Context(), name, input, client.WithID("b")); err != nil {
		t.Fatal(err)
	}
}

type approvalForm struct {
	Approved bool
	Note     string `json:",omitempty"`
}

func TestAnEventThatDoesNotFitIsSkipped(t *testing.T) {
	bothWays(t, func(t *testing.T, start starter) {
		b := startBasket(t, start, func(o *reprise.Orchestration, _ int) (string, error) {
			v, err := reprise.NewEvent[approvalForm]("decided").Await(o)
			return fmt.Sprint(v.Approved), err
		})
		wrong := []history.Payload{nil, []byte(`null`), []byte(`{"approved":"true"}`), []byte(`{"is_approved":true}`), []byte("{\"Note\":\"J\xf6rg\"}")}
		for _, data := range append(wrong, []byte(`{"id":7,"approved":true}`)) {
			b.must(b.Client().RaiseEvent(t.Context(), "b", "decided", data))
		}
		b.ends("true", len(wrong))
	})
}

func TestAnUpdateThatDoesNotFitIsRefused(t *testing.T) {
	decide, raw := reprise.NewUpdate[approvalForm, int]("decide"), reprise.NewUpdate[reprise.Raw, int]("decide")
	for _, way := range []string{"check", "handle", "receive"} {
		t.Run(way, func(t *testing.T) {
			bothWays(t, func(t *testing.T, start starter) {
				b := startBasket(t, start, func(o *reprise.Orchestration, _ int) (string, error) {
					var got []approvalForm
					switch way {
					case "receive":
						asked, err := decide.Receive(o).Await(o)
						asked.Reply(1, nil)
						return fmt.Sprint(asked.In.Approved), err
					case "check":
						decide.Check(o, func(approvalForm) error { return nil })
					}
					decide.Handle(o, func(v approvalForm) (int, error) { got = append(got, v); return 1, nil })
					err := o.WaitUntil(func() bool { return got != nil })
					return fmt.Sprint(got[0].Approved), err
				})
				for _, data := range []reprise.Raw{nil, reprise.Raw(`{ }`), reprise.Raw(`{"is_approved":true}`), reprise.Raw(`7`)} {
					if _, err := client.Update(t.Context(), b.Client(), "b", raw, data); !errors.As(err, new(*reprise.PayloadError)) {
						t.Errorf("the sender of %s got %v", data, err)
					}
				}
				b.killCode()
				_, err := client.Update(t.Context(), b.Client(), "b", decide, approvalForm{Approved: true})
				b.must(err)
				if got, err := b.handle.Result(t.Context()); got != "true" || err != nil {
					t.Errorf("the run ends with %q, %v", got, err)
				}
			})
		})
	}
}

func TestCodeDoesNotRunWithoutItsInput(t *testing.T) {
	type bill struct{ Cents int }
	for name, want := range map[string]string{"bill": "there is no value", "calls": "there is no value", "hides": "discount", "latin": "not UTF-8", "rate": "NaN"} {
		t.Run(name, func(t *testing.T) {
			bothWays(t, func(t *testing.T, start starter) {
				var charged atomic.Int32
				r, charge := reprise.NewRegistry(), reprise.NewActivity[bill, reprise.None]("charge")
				reprise.Bind(r, charge, reprise.NoOutput(func(context.Context, bill) error { charged.Add(1); return nil }))
				reprise.Bind(r, reprise.NewOrchestrator[bill, reprise.None]("bill"), func(o *reprise.Orchestration, in bill) (reprise.None, error) { return charge.Call(o, in) })
				bindCharging(r, "calls", reprise.None{})
				bindCharging(r, "hides", struct{ Cents, discount int }{1000, 300})
				bindCharging(r, "latin", map[string]any{"Name": "J\xf6rg"})
				reprise.Bind(r, reprise.NewOrchestrator[*bill, float64]("rate"), func(*reprise.Orchestration, *bill) (float64, error) { return math.NaN(), nil })
				s := mayPark(start)(t, r)
				startB(t, s, name, nil)
				if wantWait(t, s, want); charged.Load() != 0 {
					t.Error("the activity has run")
				}
				answer, err := s.Client().Why(t.Context(), "b")
				if err != nil || answer.Chain[0].Cause.Code != "misfit" || !strings.Contains(fmt.Sprint(answer.Advice), "whose type fits") {
					t.Errorf("why says %+v, %v", answer, err)
				}
			})
		})
	}
}

func bindCharging[In any](r *reprise.Registry, name string, in In) {
	reprise.Bind(r, reprise.NewOrchestrator[reprise.None, reprise.None](name), func(o *reprise.Orchestration, _ reprise.None) (reprise.None, error) {
		return reprise.NewActivity[In, reprise.None]("charge").Call(o, in)
	})
}

// quoting is a release whose order asks for a quote, ignores the error, and returns the price after an event.
func quoting[Quote any](asked *atomic.Int32, quote Quote, cents func(Quote) int) *reprise.Registry {
	r, ask := reprise.NewRegistry(), reprise.NewActivity[reprise.None, Quote]("quote")
	reprise.Bind(r, ask, func(context.Context, reprise.None) (Quote, error) { asked.Add(1); return quote, nil })
	reprise.Bind(r, reprise.NewOrchestrator[reprise.None, int]("order"), func(o *reprise.Orchestration, none reprise.None) (int, error) {
		q, _ := ask.Call(o, none)
		_, err := putIn.Await(o)
		return cents(q), err
	})
	return r
}

func TestAResultThatDoesNotFitParksTheRun(t *testing.T) {
	type before struct{ Price int }
	type after struct{ Cents int }
	var asked atomic.Int32
	first := quoting(&asked, before{4200}, func(q before) int { return q.Price })
	for want, next := range map[string]*reprise.Registry{
		`the field "Price"`: quoting(&asked, after{4200}, func(q after) int { return q.Cents }),
		"cannot unmarshal":  quoting(&asked, 4200, func(q int) int { return q }),
	} {
		synctest.Test(t, func(t *testing.T) {
			asked.Store(0)
			s := &site{Node: reprisetest.Start(t, first, reprisetest.Plain(), reprisetest.MayPark()), host: "w1"}
			kill := s.runWorker(t, first)
			startB(t, s, "order", nil)
			time.Sleep(time.Second)
			if report, err := preflight.Run(t.Context(), s.Client(), next); !errors.Is(err, preflight.ErrMismatch) || !strings.Contains(fmt.Sprint(report.Mismatches[0].Err), want) {
				t.Errorf("preflight says %+v, %v", report, err)
			}
			kill()
			kill = s.runWorker(t, next)
			if err := client.Raise(t.Context(), s.Client(), "b", putIn, "go"); err != nil {
				t.Fatal(err)
			}
			wantWait(t, s, want)
			kill()
			s.runWorker(t, first)
			time.Sleep(5 * time.Minute)
			if in, err := s.Client().Status(t.Context(), "b"); err != nil || string(in.Output) != "4200" || asked.Load() != 1 {
				t.Errorf("after %d quotes, the run is %v with %s, %v", asked.Load(), in.Status, in.Output, err)
			}
		})
	}
}

func TestAnEntityLosesNoValue(t *testing.T) {
	type till struct{ Cents, tips int }
	bothWays(t, func(t *testing.T, start starter) {
		r, tills := reprise.NewRegistry(), reprise.NewEntity[till]("till")
		pay, tip := reprise.NewOperation[int, int](tills, "pay"), reprise.NewOperation[int, int](tills, "tip")
		reprise.Bind(r, pay, func(_ *reprise.EntityContext, s *till, n int) (int, error) { s.Cents += n; return s.Cents, nil })
		reprise.Bind(r, tip, func(_ *reprise.EntityContext, s *till, n int) (int, error) { s.tips += n; return s.tips, nil })
		reprise.Bind(r, basket, func(o *reprise.Orchestration, _ int) (string, error) {
			_, err := reprise.NewOperation[reprise.None, int](tills, "pay").Call(o, tills.Key("k"), reprise.None{})
			if errors.As(err, new(*reprise.PayloadError)) {
				_, err = tip.Call(o, tills.Key("k"), 1)
			}
			return "ended", err
		})
		s := mayPark(start)(t, r)
		startB(t, s, "basket", history.Payload("0"))
		time.Sleep(time.Hour)
		if answer, err := s.Client().Why(t.Context(), "b"); err != nil || !strings.Contains(answer.String(), "field tips") {
			t.Errorf("why says %v, %v", answer, err)
		}
	})
}
