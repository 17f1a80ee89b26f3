//go:build long

package nodetest

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
)

// The old cluster starts a child after the backup, and that pays. The child of the restored parent cannot know of this.
func TestRestoredParentUndoesAChildThatHasDoneNothing(t *testing.T) {
	recall := reprise.NewActivity[remittance, reprise.None]("recall")
	queue := reprise.NewQueue("remittances", reprise.InAll(1))
	for name, opts := range map[string][]reprise.ChildOption{"it has begun": nil, "it is queued": {reprise.InQueue(queue, "")}} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(t *testing.T, w *testCluster) {
				var bank keyedBank
				var recalls atomic.Int32
				w.bind = func(r *reprise.Registry, _ string) {
					reprise.Bind(r, remit, bank.remit)
					reprise.Bind(r, recall, func(context.Context, remittance) (reprise.None, error) { recalls.Add(1); return reprise.None{}, nil })
					reprise.Bind(r, remitting, func(o *reprise.Orchestration, in remittance) (none reprise.None, _ error) {
						if err := o.Sleep(time.Minute); err != nil {
							return none, err
						}
						return remit.Call(o, in)
					})
					reprise.Bind(r, payables, func(o *reprise.Orchestration, _ string) (none reprise.None, err error) {
						var saga reprise.Saga
						defer saga.Compensate(o, &err)
						invoice, _ := invoiced.Await(o)
						_, _ = remitting.StartDetached(o, remittance{Run: "other"}, opts...) // it takes the place in the queue
						_ = o.Sleep(time.Second)
						child := reprise.Step(o, &saga, remitting.With(opts...), recall, remittance{Run: "run", Invoice: invoice})
						if problemOf(reprise.WithTimeout(o, time.Hour, invoiced.Receive(o))) == nil {
							return none, errors.New("withdrawn")
						}
						return child.Await(o)
					})
				}
				p, n := payer{w, reprise.JSON}, w.start("a", 1)
				w.ready()
				p.begin(n, "run", "")
				time.Sleep(time.Minute) // simulated; the run reaches its wait
				backup, _, _ := w.backUp(n)
				p.send(n, "run", "1")
				time.Sleep(5 * time.Minute) // simulated; the child pays
				w.crash("a")
				time.Sleep(time.Hour) // simulated; the old cluster is gone

				n = w.restore("x", backup)
				p.send(n, "run", "1")
				time.Sleep(10 * time.Second) // simulated; the child has not paid yet
				p.send(n, "run", "withdraw")
				time.Sleep(time.Hour) // simulated; the saga ends
				if paid := bank.of("run"); paid != "1" || recalls.Load() != 1 {
					t.Errorf("it has paid %q, with %d undos; want one of each", paid, recalls.Load())
				}
			})
		})
	}
}
