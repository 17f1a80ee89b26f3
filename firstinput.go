package reprise

import (
	"cmp"
	"errors"
	"reflect"

	"github.com/reprise-run/reprise/engine"
	"github.com/reprise-run/reprise/internal/codecs"
	"github.com/reprise-run/reprise/internal/envelope"
	"github.com/reprise-run/reprise/internal/fields"
	"github.com/reprise-run/reprise/internal/guard"
	"github.com/reprise-run/reprise/internal/snapshot"
)

// A retry and an undo get the input with which their step ran, even if a later release computes another.

// firstInput is called before a call begins. repeats says whether the code may make further attempts.
func (o *Orchestration) firstInput(name string, repeats bool) *engine.FirstInput {
	keys, plain := envelope.Split(o.registry.codec)
	return o.h.InputChecks().FirstInputOf(name, repeats, keys, plain == JSON)
}

// stepInput keeps the input of a step for its undo.
type stepInput[In any] struct {
	computed snapshot.Of[In] // zero if the step has run with another one
	step     *future
}

// keepInput copies the input, because the code may change what is behind its pointers. It does not call the codec:
// that may fail or lose something, and a replay must meet the same calls of it as the history.
func keepInput[In any](step *future, in In) stepInput[In] {
	if first := step.step.Input; first != nil && first.Differs {
		return stepInput[In]{step: step}
	}
	_, plain := envelope.Split(step.o.registry.codec)
	return stepInput[In]{snapshot.Take(&step.o.stepInputs, in, plain == JSON), step}
}

// undo calls fn with the input of the step. If that is not complete, or if there is a problem with the output, the
// orchestration waits before fn starts anything. An undo that is recorded needs neither, and replays.
func (s stepInput[In]) undo(o *Orchestration, problem error, fn func(In) error) error {
	in, first := s.computed.Value(), s.step.step.Input
	if first != nil && first.Differs {
		problem = cmp.Or(recovered(func() (err error) {
			what, recorded := "input of "+s.step.what, first.Payload()
			if in, err = DecodePayload[In](o.registry.codec, what, recorded); err == nil {
				_, err = newFieldCheck(o.registry, reflect.TypeFor[In](), what).loss(recorded, in, fields.NonEmpty)
			}
			return err
		}), problem)
	}
	switch {
	case first != nil && first.Lost:
		o.h.InputChecks().StopAtNewStep(func() { o.h.InputChecks().StopForLostInput(first) })
	case problem != nil:
		o.h.InputChecks().StopAtNewStep(func() {
			codecs.Of(o.codec).Park("read what it needs to undo "+s.step.what, cmp.Or(errors.Unwrap(problem), problem))
		})
	default:
		return fn(in)
	}
	defer o.h.InputChecks().StopAtNewStep(nil)
	return fn(in)
}

// recovered returns the error of a call of the codec, also if that panics.
func recovered(call func() error) (err error) {
	defer func() {
		if v := recover(); v != nil {
			err = errors.New("panic: " + guard.Text(v))
		}
	}()
	return call()
}
