//go:build long

package outcomes

import (
	"errors"
	"fmt"

	"github.com/reprise-run/reprise"
)

// objection is an event that nobody sends.
var objection = reprise.NewEvent[none]("objection")

// racer is a future of a Select or a Hedge.
type racer struct {
	step   Step
	future reprise.Awaitable
	done   func() bool
	await  func() (any, error)
}

// await waits for the future of a step as its options say, or leaves it alone.
func await[T any](o *reprise.Orchestration, f frame, s Step, future reprise.Future[T]) (v T, err error) {
	switch f.offerCall(s, future); {
	case f.racers != nil:
		*f.racers = append(*f.racers, racer{s, future, future.Done, func() (any, error) { return future.Await(o) }})
		fallthrough
	case s.has(Forgotten):
		f.seen.of(s.Path).Unseen = true
		return v, nil
	case s.has(Impatient):
		return reprise.WithTimeout(o, shortLimit, future)
	}
	return future.Await(o)
}

// callsPlainly reports whether [await] would only call Await.
func (f frame) callsPlainly(s Step) bool {
	return f.racers == nil && (f.offer == nil || f.offer.made) && !s.has(Forgotten, Impatient)
}

// sagaStep runs a step of the saga around it.
func sagaStep[In, Out any](o *reprise.Orchestration, f frame, s Step, do reprise.Doer[In, Out], undo reprise.Undoer[In], in In) (Out, error) {
	future, saw := reprise.Step(o, &f.saga.Saga, do, undo, in), f.seen.of(s.Path)
	saw.Saga, saw.Place, saw.SagaFailed = f.saga.path, len(f.saga.paths), f.saga.failed
	f.saga.paths = append(f.saga.paths, s.Path)
	out, err := await(o, f, s, future)
	if err != nil && s.has(TakenBack) {
		saw.TakenBack = true
		saw.ToCheck = f.saga.Undo(o, future) != nil
	}
	return out, err
}

// selectFirst starts all steps, and looks only at the first that ends.
func (f frame) selectFirst(o *reprise.Orchestration, s Step) ([]receipt, error) {
	f.racers = new([]racer)
	if _, err := f.sequence(o, s.Steps); err != nil {
		return nil, err
	}
	var cases []reprise.Awaitable
	for _, r := range *f.racers {
		cases = append(cases, r.future)
	}
	first, err := reprise.Race(o, cases...)
	if err != nil {
		return nil, err
	}
	return f.look(o, (*f.racers)[first])
}

// look notes the outcome of a future that is done.
func (f frame) look(o *reprise.Orchestration, winner racer) (kept []receipt, _ error) {
	v, err := winner.await()
	saw := f.seen.of(winner.step.Path)
	switch v := v.(type) {
	case receipt:
		saw.Receipt = v
	case quote:
		saw.Receipt = v.Receipt
	case renamedQuote:
		saw.Receipt = v.Voucher
	case *message:
		saw.Receipt = receipt(v.GetFileByFilename())
	case []receipt:
		kept = v
	}
	saw.Unseen = false
	f.leave(o, winner.step.Path, err)
	return append(kept, saw.Receipt), err
}

// returnEarly runs each step in a coroutine, without a scope. It returns at the first error, and Hasty at the first end.
func (f frame) returnEarly(o *reprise.Orchestration, s Step) ([]receipt, error) {
	var kept []receipt
	var failure error
	ended := 0
	for _, branch := range s.Steps {
		o.Go(func(o *reprise.Orchestration) {
			more, err := f.step(o, branch)
			kept, failure, ended = append(kept, more...), errors.Join(failure, err), ended+1
		})
	}
	err := o.WaitUntil(func() bool { return failure != nil || ended == len(s.Steps) || ended > 0 && s.Do == Hasty })
	return kept, errors.Join(failure, err)
}

// fallback tries one step after the other, whatever the error was.
func (f frame) fallback(o *reprise.Orchestration, s Step) (kept []receipt, err error) {
	for _, next := range s.Steps {
		if kept, err = f.step(o, next); err == nil {
			break
		}
	}
	return kept, err
}

// unawaited returns a coroutine that runs the steps of a block.
func (f frame) unawaited(s Step) func(*reprise.Orchestration) {
	return func(o *reprise.Orchestration) {
		_, _ = f.sequence(o, s.Steps) // the report has the errors
	}
}

// handle sets a handler that answers at once, and leaves the steps to a coroutine. It waits a while for the update,
// but not for the steps, and does not remove the handler.
func (f frame) handle(o *reprise.Orchestration, s Step) error {
	saw := f.seen.of(s.Path)
	f.block = nil
	updateOf(s).Handle(o, func(receipt) (receipt, error) {
		if saw.Receipt == "" {
			saw.Receipt = receipt(fmt.Sprint(s.Path, "#", o.Now().UnixMicro()))
			o.Go(f.unawaited(s))
		}
		return saw.Receipt, nil
	})
	err := o.Within(lag*6/10, func(o *reprise.Orchestration) error { return o.WaitUntil(func() bool { return saw.Receipt != "" }) })
	if errors.Is(err, reprise.ErrTimeout) {
		return nil
	}
	return err
}

// silence takes a timeout for consent.
func silence(o *reprise.Orchestration) error {
	if _, err := reprise.WithTimeout(o, lag, objection.Receive(o)); !errors.Is(err, reprise.ErrTimeout) {
		return err
	}
	return nil
}
