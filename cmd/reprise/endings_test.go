package main

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/cmd/reprise/internal/cli"
)

// A run holds a lock until it is canceled, and then fails to undo its step.
func TestRewindAndPurgeSayWhatHasHappened(t *testing.T) {
	s, r := &outage{T: t}, reprise.NewRegistry()
	var repaired atomic.Bool
	pay, refund := reprise.NewActivity[int, int]("pay"), reprise.NewActivity[int, int]("refund")
	reprise.Bind(r, pay, func(context.Context, int) (int, error) { return 0, nil })
	reprise.Bind(r, refund, func(context.Context, int) (int, error) {
		if !repaired.Load() {
			return 0, reprise.NonRetryable(errors.New("down"))
		}
		return 0, nil
	})
	stock := reprise.NewEntity[int]("stock")
	reprise.Bind(r, reprise.NewOperation[int, int](stock, "take"), func(*reprise.EntityContext, *int, int) (int, error) { return 0, nil })
	locked, release := make(chan struct{}), make(chan struct{})
	hold := reprise.NewActivity[int, int]("hold")
	reprise.Bind(r, hold, func(context.Context, int) (int, error) {
		locked <- struct{}{}
		<-release
		return 0, nil
	})
	reprise.Bind(r, reprise.NewOrchestrator[int, int]("order"), func(o *reprise.Orchestration, _ int) (_ int, err error) {
		var saga reprise.Saga
		defer saga.Compensate(o, &err)
		_, err = reprise.Step(o, &saga, pay, refund, 0).Await(o)
		err = errors.Join(err, reprise.Critical(o, reprise.Lock(stock.Key("x")), func(*reprise.Section) error {
			_, err := hold.Call(o, 0)
			return err
		}))
		return 0, errors.Join(err, o.WaitUntilCanceled())
	})
	t.Setenv("REPRISE_ADDRESS", openNode(t, r))
	t.Setenv("REPRISE_OBSERVE", "1m")
	for _, id := range []string{"a", "b"} {
		s.says(cli.ExitOK, "start order --input 0 --id "+id)
		<-locked
		s.says(cli.ExitRefused, "purge @stock@x", `locked by "`+id+`"`, "!has not ended")
		s.says(cli.ExitOK, "raise "+id+" unread")
		s.says(cli.ExitOK, "cancel "+id)
		release <- struct{}{}
		s.says(cli.ExitEnded, "wait "+id)
	}
	repaired.Store(true)
	s.says(cli.ExitOK, "rewind a", "has ended: Canceled")
	s.says(cli.ExitOK, "purge b", "steps to check are forgotten", `activity "pay"`, "1 event that its code has not taken")
}

// The error with which a run has failed does not tell whether the run itself was canceled.
func TestRewindFailsIfItsRunIsCanceledAfterwards(t *testing.T) {
	for name, failure := range map[string]error{"an outage": nil, "another cancellation": reprise.ErrCanceled} {
		t.Run(name, func(t *testing.T) {
			s, r := &outage{T: t}, reprise.NewRegistry()
			var repaired atomic.Bool
			pay := reprise.NewActivity[int, int]("pay")
			reprise.Bind(r, pay, func(context.Context, int) (int, error) {
				if !repaired.Load() {
					return 0, reprise.NonRetryable(errors.New("down"))
				}
				s.says(cli.ExitOK, "cancel a")
				return 0, nil
			})
			reprise.Bind(r, reprise.NewOrchestrator[int, int]("order"), func(o *reprise.Orchestration, _ int) (int, error) {
				if _, err := pay.Call(o, 0); err != nil {
					return 0, errors.Join(err, failure)
				}
				return 0, o.WaitUntilCanceled()
			})
			t.Setenv("REPRISE_ADDRESS", openNode(t, r))
			t.Setenv("REPRISE_OBSERVE", "1m")
			s.says(cli.ExitOK, "start order --input 0 --id a")
			s.says(cli.ExitEnded, "wait a")
			repaired.Store(true)
			s.says(cli.ExitEnded, "rewind a", "has ended: Canceled")
		})
	}
}

func TestRewindSucceedsIfItFinishesACleanup(t *testing.T) {
	s, r := &outage{T: t}, reprise.NewRegistry()
	var repaired atomic.Bool
	tidy := reprise.NewActivity[int, int]("tidy")
	reprise.Bind(r, tidy, func(context.Context, int) (int, error) {
		if !repaired.Load() {
			return 0, reprise.NonRetryable(errors.New("down"))
		}
		return 0, nil
	})
	begun := make(chan struct{})
	begin := reprise.NewActivity[int, int]("begin", reprise.NoEffect())
	reprise.Bind(r, begin, func(context.Context, int) (int, error) {
		begun <- struct{}{}
		return 0, nil
	})
	reprise.Bind(r, reprise.NewOrchestrator[int, int]("order"), func(o *reprise.Orchestration, _ int) (int, error) {
		_, err := begin.Call(o, 0)
		canceled := errors.Join(err, o.WaitUntilCanceled())
		err = o.Shielded(func(o *reprise.Orchestration) error {
			_, err := tidy.Call(o, 0)
			return err
		})
		if err != nil {
			return 0, err // this does not wrap the cancellation
		}
		return 0, canceled
	})
	t.Setenv("REPRISE_ADDRESS", openNode(t, r))
	t.Setenv("REPRISE_OBSERVE", "1m")
	s.says(cli.ExitOK, "start order --input 0 --id a")
	<-begun
	s.says(cli.ExitOK, "cancel a")
	s.says(cli.ExitEnded, "wait a", "down")
	repaired.Store(true)
	s.says(cli.ExitOK, "rewind a", "has ended: Canceled")
}
