//go:build long

package patterns

import (
	"context"
	"errors"
	"net/http"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/internal/testing/exploretest"
)

var Runs = reprise.NewQueue("runs", reprise.PerKey(3), reprise.InAll(200))

func approveInQueue(o *reprise.Orchestration, order Order) (_ Receipt, err error) {
	var approval bool
	o.WithoutPlace(func() { approval, err = Approved.Await(o) })
	if err != nil || !approval {
		return Receipt{}, errors.Join(err, ErrDeclined)
	}
	return Charge.Call(o, order)
}

func TestDeclaredQueue(t *testing.T) {
	type Doc struct {
		Customer string
		Urgency  int
	}
	type Result = Receipt
	var Documents = reprise.NewQueue("documents", reprise.PerKey(3), reprise.InAll(200))

	var Process = reprise.NewOrchestrator[Doc, Result]("process").
		InQueue(Documents, func(d Doc) reprise.Place { return reprise.Place{Key: d.Customer, Priority: d.Urgency} }).
		WithTags(func(d Doc) map[string]string { return map[string]string{"customer": d.Customer} })
	exploretest.Run(t, func(x *exploretest.Trial) {
		exploretest.Effect(x, Charge, Receipt{"paid"})
		reprise.Bind(x.Registry, Process, func(o *reprise.Orchestration, _ Doc) (Result, error) { return Charge.Call(o, lamp) })
		_, ok := exploretest.Execute(x, reprise.NewOrchestrator[Doc, Result](Process.Name()), Doc{Customer: "acme"})
		paid(x, ok)
	})
}

func TestQueueFromClient(t *testing.T) {
	exploretest.Run(t, func(x *exploretest.Trial) {
		Agent, req, tenant := program(x, approveInQueue), lamp, "acme"
		x.Start()
		ctx, c := x.Context(), x.Client
		h, err := client.Run(ctx, c, Agent, req, client.InQueue(Runs, tenant))
		x.Must(err)
		time.Sleep(time.Minute)
		x.OK(client.Raise(ctx, c, h.ID(), Approved, true))
		_, ok := exploretest.End(x, h)
		paid(x, ok)
	})
}

func TestQueueFromOrchestrator(t *testing.T) {
	exploretest.Run(t, func(x *exploretest.Trial) {
		Agent, tenant := reprise.NewOrchestrator[Order, Receipt]("agent"), "acme"
		reprise.Bind(x.Registry, Agent, chargeAndShip)
		_, ok := exploretest.Execute(x, program(x, func(o *reprise.Orchestration, req Order) (Receipt, error) {
			out, err := Agent.Call(o, req, reprise.InQueue(Runs, tenant))
			return out, err
		}), lamp)
		paid(x, ok)
		shipped(x, ok)
	})
}

type (
	Question string
	Answer   struct{ Tokens int64 }
)

var Provider = reprise.NewLimiter("provider", reprise.AtMost(20, time.Second), reprise.Units(400_000, time.Minute))

var Ask = reprise.NewActivity[Question, Answer]("ask", reprise.Uses(Provider), reprise.Retry(5, time.Second))

func TestLimiter(t *testing.T) {
	exploretest.Run(t, func(x *exploretest.Trial) {
		account, errBusy := "acme", errors.New("busy")
		reprise.Bind(x.Registry, Ask, func(ctx context.Context, _ Question) (Answer, error) {
			answer, resp := Answer{1500}, http.Response{StatusCode: http.StatusOK}
			if reprise.Attempt(ctx).Number == 1 {
				resp.StatusCode = http.StatusTooManyRequests
			}
			if resp.StatusCode == http.StatusTooManyRequests {
				return answer, reprise.HoldAll(errBusy, 30*time.Second)
			}
			reprise.Spent(ctx, answer.Tokens)
			return answer, x.Do(ctx, reprise.Attempt(ctx).Key, "ask")
		})
		_, ok := exploretest.Execute(x, exploretest.Program(x, func(o *reprise.Orchestration, question Question) (Answer, error) {
			answer, err := Ask.Call(o, question, reprise.LimiterKey(account), reprise.Cost(2000))
			return answer, err
		}), "why?")
		x.Settled(ok, "ask", "ask", "")
	})
}
