//go:build long

package reprisetest_test

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/history"
)

// outbid holds two deposits. If gives says so, it gives that of the loser back.
func outbid(loser int, gives func() bool, then kioskCode) kioskCode {
	return func(o *reprise.Orchestration, s *reprise.Saga) error {
		var deposits []reprise.Future[string]
		for _, bidder := range []string{"a", "b"} {
			deposit := reprise.Step(o, s, kioskDo, kioskUndo, bidder)
			if _, err := deposit.Await(o); err != nil {
				return err
			}
			deposits = append(deposits, deposit)
		}
		if gives() {
			if err := s.Undo(o, deposits[loser]); err != nil {
				return err
			}
		}
		return then(o, s)
	}
}

func shipLot(o *reprise.Orchestration, _ *reprise.Saga) error {
	_, err := kioskDo.Call(o, "ship")
	return err
}

func TestRedoLeavesAnUndoFromBeforeTheFailure(t *testing.T) {
	for name, then := range map[string]kioskCode{
		"activity": shipLot,
		"child": func(o *reprise.Orchestration, _ *reprise.Saga) error {
			_, err := kioskChild.Call(o, "ship")
			return err
		},
		"after another step": func(o *reprise.Orchestration, s *reprise.Saga) error {
			if _, err := kioskNumber.Call(o, "lot"); err != nil {
				return err
			}
			return shipLot(o, s)
		},
	} {
		for loser, bidders := range [][2]string{{"a", "b"}, {"b", "a"}} {
			lost, won := bidders[0], bidders[1]
			t.Run(name+"/"+lost, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					code := outbid(loser, func() bool { return true }, then)
					w := newKiosk(t, startInNode, code, "ship")
					w.fails(kioskOrder, "a b -"+lost+" -"+won)
					w.ends("order", w.rewind(history.RedoUndone), history.Failed, won+" -"+won)
					w.breaks()
					w.ends("order", w.rewind(history.RedoUndone), history.Completed, won+" ship")
				})
			})
		}
	}
}

// The new code takes a deposit for one in force, although that stays undone.
func TestRedoParksIfTheCodeSkipsAnEarlierUndo(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var changed atomic.Bool
		code := outbid(0, func() bool { return !changed.Load() }, shipLot)
		w := newKiosk(t, mayPark(startInNode), code, "ship")
		w.fails(kioskOrder, "a b -a -b")
		w.breaks()
		changed.Store(true)
		err := w.rewind(history.RedoUndone)
		time.Sleep(time.Minute) // simulated; the run parks
		if in, unread := w.Client().Status(t.Context(), "order"); err != nil || unread != nil || in.Parked == "" {
			t.Fatalf("%+v, %v, %v; want it parked", in, err, unread)
		}
		w.ends("order", w.Client().Terminate(t.Context(), "order", nil), history.Terminated, "b")
	})
}

// All steps have one name, and the bytes of their inputs change.
func TestRedoWithARandomNonce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := reprise.NewRegistry(reprise.WithCodec(nonceCodec{}))
		w := newKioskIn(r, t, startInNode, payAndShip(kioskDo.With(reprise.Retry(2, time.Second)), kioskUndo), "ship")
		w.fails(kioskOrder, "check pay mail -pay")
		w.ends("order", w.rewind(history.RedoUndone), history.Failed, "pay -pay")
		w.breaks()
		w.ends("order", w.rewind(history.RedoUndone), history.Completed, "pay ship")
	})
}
