//go:build long

package nodetest

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/cluster"
)

// bindCharges binds the saga "charges", which charges so many cards at once, and fails when all have ended.
func bindCharges(book *ledger, bank func(context.Context, int) (int, error), opts ...reprise.ActivityOption) func(*reprise.Registry, string) {
	charge, refund := reprise.NewActivity[int, int]("charge-card", opts...), reprise.NewActivity[int, int]("refund-card")
	return func(r *reprise.Registry, _ string) {
		reprise.Bind(r, charge, bank)
		reprise.Bind(r, refund, func(_ context.Context, card int) (int, error) { book.write("refund %d", card); return 0, nil })
		reprise.Bind(r, reprise.NewOrchestrator[int, int]("charges"), func(o *reprise.Orchestration, cards int) (_ int, err error) {
			saga := reprise.Saga{Grace: 5 * time.Minute}
			defer saga.Compensate(o, &err)
			var steps []reprise.Future[int]
			for card := range cards {
				steps = append(steps, reprise.Step(o, &saga, charge, refund, card))
			}
			err = errors.New("sold out")
			for _, step := range steps {
				_, failed := step.Await(o)
				err = errors.Join(err, failed)
			}
			return 0, err
		})
	}
}

// Card 0 is declined after a while, and card 1 takes long. One of them is being charged when its node ends.
// The other cards only wait.
func TestOnlyAttemptsThatBeganAreUndone(t *testing.T) {
	limited := reprise.Uses(reprise.NewLimiter("bank", reprise.AtMost(1, 3*time.Second)))
	for name, c := range map[string]struct {
		nodes          string
		crash, limiter bool
		onDisk         bool
		running        int // the card
	}{
		"stop at once":     {nodes: "a", running: 0},
		"transfer at once": {nodes: "abc", running: 0},
		"stop, limiter":    {nodes: "a", limiter: true, running: 1},
		"crash, limiter":   {nodes: "abc", crash: true, limiter: true, running: 1},
		"crash, slots":     {nodes: "abc", crash: true, running: 1},
		"crash, on disk":   {nodes: "a", crash: true, onDisk: true, running: 1},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(t *testing.T, w *testCluster) {
				var book ledger
				var began ledger
				want := []string{fmt.Sprint("refund ", c.running)}
				var restarted atomic.Bool
				opts := []reprise.ActivityOption{reprise.OnNodes("node=a")}
				if c.limiter {
					opts = append(opts, limited)
				}
				w.bind = bindCharges(&book, func(ctx context.Context, card int) (int, error) {
					if began.write("%d", card); !restarted.Load() {
						select {
						case <-time.After(2*time.Second + time.Duration(card)*time.Hour):
						case <-ctx.Done():
						}
					}
					return 0, reprise.NewError("refused", "declined")
				}, opts...)
				w.configure = func(cfg *cluster.Config) {
					labelByName(cfg)
					cfg.StopGrace, cfg.Activities = -1, 1
					if c.onDisk {
						cfg.Limits.Attempts = 2
					}
				}
				for node := range strings.SplitSeq(c.nodes, "") {
					w.start(node, len(c.nodes))
				}
				w.ready()
				w.eventually(w.nodes["a"], "the leaders are spread", spreadAsPreferred)
				ref := w.launch(w.nodes["a"], startOf("charges", w.idLedBy("a", "x"), 6))
				w.until("the card is being charged", func() bool { return len(began.read()) > c.running })
				if c.crash {
					w.crash("a")
				} else {
					w.stopNodes(t.Context(), 0, "a")
				}
				restarted.Store(true)
				w.start("a", len(c.nodes))
				w.ready()
				if w.end("a", ref); !slices.Equal(book.read(), want) {
					t.Errorf("got %q, want %q", book.read(), want)
				}
			})
		})
	}
}

func TestGraceOutlivesItsLeader(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		var book ledger
		w.configure = labelByName
		w.bind = bindCharges(&book, func(context.Context, int) (int, error) {
			time.Sleep(20 * time.Second)
			book.write("charge")
			return 0, nil
		}, reprise.OnNodes("node=c"), reprise.Timeout(time.Second), reprise.Retry(1, 0))
		for _, node := range []string{"a", "b", "c"} {
			w.start(node, 3)
		}
		w.ready()
		w.eventually(w.nodes["a"], "the leaders are spread", spreadAsPreferred)
		ref := w.launch(w.nodes["a"], startOf("charges", w.idLedBy("a", "x"), 1))
		time.Sleep(3 * time.Second)
		w.crash("a")
		in := w.end("b", ref)
		if took := in.Completed.Sub(in.Created); !slices.Equal(book.read(), []string{"charge", "refund 0"}) || took > time.Minute {
			t.Errorf("got %q after %v of simulated time", book.read(), took)
		}
	})
}

// The bank declines each card, so nothing may be refunded.
func TestPlannedStopUndoesNoLocalStep(t *testing.T) {
	for _, nodes := range []string{"a", "abc"} {
		bubble(t, func(t *testing.T, w *testCluster) {
			const cards = 20
			var book, began ledger
			w.bind = bindCharges(&book, func(_ context.Context, card int) (int, error) {
				began.write("%d", card)
				time.Sleep(100 * time.Millisecond) // the stop comes during a charge
				return 0, reprise.NewError("refused", "declined")
			}, reprise.Local())
			for node := range strings.SplitSeq(nodes, "") {
				w.start(node, len(nodes))
			}
			w.ready()
			w.eventually(w.nodes["a"], "the leaders are spread", spreadAsPreferred)
			ref := w.launch(w.nodes["a"], startOf("charges", w.idLedBy("a", "x"), cards))
			w.until("a card is being charged", func() bool { return len(began.read()) > 1 })
			w.stopNodes(t.Context(), 0, "a")
			w.start("a", len(nodes))
			w.ready()
			if w.end("a", ref); len(book.read()) > 0 || len(began.read()) != cards {
				t.Errorf("nodes %s: %q after the charges %q", nodes, book.read(), began.read())
			}
		})
	}
}

func TestLocalStepThatWaitedForItsCodeIsNotUndone(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		var book ledger
		w.bind = func(r *reprise.Registry, _ string) {
			reprise.Bind(r, reprise.NewOrchestrator[int, int]("charges"), func(o *reprise.Orchestration, _ int) (int, error) {
				charge := reprise.NewActivity[int, int]("charge-card", reprise.Local())
				return reprise.Step(o, new(reprise.Saga), charge, charge, 0).Await(o)
			})
		}
		w.start("a", 1)
		w.ready()
		ref := w.launch(w.nodes["a"], startOf("charges", "x", 1))
		time.Sleep(3 * time.Second) // until the wait is noted
		w.crash("a")
		w.bind = bindCharges(&book, func(context.Context, int) (int, error) {
			book.write("declined")
			return 0, reprise.NewError("refused", "declined")
		}, reprise.Local())
		w.start("a", 1)
		w.ready()
		if w.end("a", ref); !slices.Equal(book.read(), []string{"declined"}) {
			t.Errorf("got %q", book.read())
		}
	})
}
