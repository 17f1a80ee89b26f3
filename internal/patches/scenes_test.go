//reprisevet:ignore these programs make mistakes on purpose
package patches_test

import (
	"context"
	"errors"
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/durablehttp"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/patches"
	"github.com/reprise-run/reprise/oldruns"
)

// scene is a program that records a row of the table. For a correction, it must decide something else without that.
type scene struct {
	marker  bool // the row is no correction
	code    func(*reprise.Orchestration) error
	whole   func(*reprise.Orchestration, reprise.None) (float64, error) // in place of code
	options []reprise.RegistryOption
	input   history.Payload // too large for the stored history

	// These are only for the recording.
	recordedWith []reprise.RegistryOption
	messages     []history.Body     // arrive behind the start
	failures     []*history.Failure // of the first calls; the others succeed
	localFailure *history.Failure   // of the first attempt of each local activity
	result       history.Payload    // of each activity
	refusal      string             // of the first start
	overrun      *history.Failure
	seed         history.Seed

	outsideResults []history.Payload // which clients send for the activities
}

func (s scene) registry(options ...reprise.RegistryOption) *reprise.Registry {
	r := reprise.NewRegistry(append(options, s.options...)...)
	if s.whole == nil {
		s.whole = func(o *reprise.Orchestration, _ reprise.None) (float64, error) { return 0, s.code(o) }
	}
	reprise.Bind(r, program, s.whole)
	return r
}

var (
	program  = reprise.NewOrchestrator[reprise.None, float64]("scene")
	charge   = reprise.NewActivity[int, reprise.None]("charge")
	refund   = reprise.NewActivity[int, reprise.None]("refund")
	account  = reprise.NewEntity[int]("account")
	withdraw = reprise.NewOperation[int, reprise.None](account, "withdraw")
	yes, no  = reprise.NewEvent[int]("yes"), reprise.NewEvent[int]("no")

	twice    = reprise.RetryWith(func(c reprise.RetryContext) (time.Duration, bool) { return time.Hour, c.Attempt < 2 })
	canceled = []history.Body{&history.ExecutionCancelRequested{}}
	declined = &history.Failure{Message: "declined"}
	timedOut = &history.Failure{Type: history.FailureTimeout, Message: "timed out"}
)

var scenes = map[string]scene{
	patches.LostRace: {messages: []history.Body{raised("yes", "1"), raised("no", "2")}, code: func(o *reprise.Orchestration) error {
		a, b := yes.Receive(o), no.Receive(o)
		slept := o.Sleep(time.Hour)
		_, _, err := reprise.Any(o, a, b)
		return errors.Join(slept, err, errorOf(reprise.WithTimeout(o, time.Hour, no.Receive(o))))
	}},
	patches.CanceledWait: {messages: []history.Body{raised("yes", "1")}, code: func(o *reprise.Orchestration) error {
		first := yes.Receive(o)
		err := o.Sleep(time.Hour)
		first.Cancel(o)
		return errors.Join(err, errorOf(reprise.WithTimeout(o, time.Hour, yes.Receive(o))))
	}},
	patches.WaitsForCleanup: {messages: canceled, code: func(o *reprise.Orchestration) error {
		var group reprise.WaitGroup
		cleaned := false
		group.Go(o, func(o *reprise.Orchestration) { cleaned = show(o, o.WaitUntilCanceled() != nil) == nil })
		err := group.Wait(o)
		return errors.Join(err, show(o, cleaned))
	}},
	patches.EndsLoops: {messages: canceled, code: func(o *reprise.Orchestration) (err error) {
		for range 100_010 {
			err = o.Sleep(time.Hour)
		}
		return err
	}},
	patches.CoroutinesEnd: {code: func(o *reprise.Orchestration) error {
		o.Go(func(o *reprise.Orchestration) { must(show(o, o.WaitUntilCanceled() != nil)) })
		return o.Sleep(time.Hour)
	}},
	patches.FindsErrorFields: {failures: []*history.Failure{reprise.FailureOf(reprise.JSON, &causedError{errors.New("cause")})}, code: func(o *reprise.Orchestration) error {
		var caused *causedError
		return show(o, errors.As(errorOf(charge.Call(o, 1)), &caused))
	}},
	patches.TimeoutIsDeadline: {code: func(o *reprise.Orchestration) error {
		return show(o, errors.Is(errorOf(reprise.WithTimeout(o, time.Hour, yes.Receive(o))), context.DeadlineExceeded))
	}},
	patches.MustReturn: {code: func(o *reprise.Orchestration) error {
		return show(o, program.ContinueAsNew(o, reprise.None{}) != nil)
	}},
	patches.UndoesAfterPanic: {code: func(o *reprise.Orchestration) (err error) {
		var saga reprise.Saga
		defer func() { saga.Compensate(o, &err) }()
		must(pay(o, &saga))
		panic("a bug")
	}},
	patches.UndoesAfterBrokenError: {code: inSaga(func(o *reprise.Orchestration, saga *reprise.Saga) error {
		must(pay(o, saga))
		return brokenError{}
	})},
	patches.UndoesAfterSuccess: {whole: func(o *reprise.Orchestration, _ reprise.None) (_ float64, err error) {
		var saga reprise.Saga
		defer saga.Compensate(o, &err)
		return math.NaN(), pay(o, &saga)
	}},
	patches.UndoesByEffect: {failures: []*history.Failure{{Type: history.FailurePanic}}, code: inSaga(payFromAccount)},
	patches.DecodesOneofs: {messages: []history.Body{raised("purge", `{"Request":{"InstanceId":"a"}}`)}, code: func(o *reprise.Orchestration) error {
		return errorOf(reprise.NewEvent[*durabletask.PurgeInstancesRequest]("purge").Await(o))
	}},
	patches.RefusesLargeTags: {options: []reprise.RegistryOption{reprise.InheritTags("tenant")}, code: func(o *reprise.Orchestration) error {
		return errors.Join(o.SetTag("tenant", strings.Repeat("x", history.MaxMessageTagsBytes)), yes.Send(o, "other", 1))
	}},
	patches.RefusesUnknownTags: {code: func(o *reprise.Orchestration) error {
		return errorOf(program.StartDetached(o, reprise.None{}, reprise.ChildTags(map[string]string{"reprise.queueKey": "acme"})))
	}},
	patches.DoneSeesArrival: {messages: []history.Body{raised("yes", "1")}, code: func(o *reprise.Orchestration) error {
		return errors.Join(o.Sleep(time.Hour), show(o, yes.Receive(o).Done()))
	}},
	patches.AwaitsOperations: {messages: canceled, failures: []*history.Failure{declined}, code: inSaga(payFromAccount)},
	patches.KnowsAllAttempts: {failures: []*history.Failure{timedOut, declined}, code: func(o *reprise.Orchestration) error {
		return show(o, errors.Is(errorOf(charge.Call(o, 1, twice)), reprise.ErrOutcomeUnknown))
	}},
	patches.LimitsAllAttempts:  {failures: []*history.Failure{declined}, code: charges(twice, reprise.ScheduleToClose(time.Minute))},
	patches.TimeoutEndsRetries: {failures: []*history.Failure{timedOut}, code: charges(twice, reprise.AtMostOnce())},
	patches.UndoesByAttempts:   {failures: []*history.Failure{timedOut.AsNotBegun()}, code: inSaga(pay)},
	patches.RefusedCallNeverBegan: {messages: canceled, code: func(o *reprise.Orchestration) error {
		return errors.Join(o.WaitUntilCanceled(), show(o, errors.Is(errorOf(charge.Call(o, 1)), reprise.ErrNotBegun)))
	}},
	patches.UndoRefusesSteps: {code: inSaga(func(o *reprise.Orchestration, saga *reprise.Saga) error {
		saga.OnFailure(o, "slow", func(o *reprise.Orchestration) error { return o.Sleep(time.Hour) })
		o.Go(func(o *reprise.Orchestration) { must(show(o, o.Sleep(time.Minute) == nil && pay(o, saga) == nil)) })
		return errors.Join(o.Sleep(time.Second), errors.New("sold out"))
	})},
	patches.ShieldsSectionCalls: {code: func(o *reprise.Orchestration) error {
		return o.Within(time.Minute, func(o *reprise.Orchestration) error {
			return reprise.Critical(o, reprise.Lock(account.Key("a")), func(s *reprise.Section) error {
				return errors.Join(o.Sleep(time.Hour), o.Shielded(func(*reprise.Orchestration) error {
					return errorOf(reprise.Do(s, account.Key("a"), withdraw, 1))
				}))
			})
		})
	}},
	patches.KnowsHTTPOutcome: {code: func(o *reprise.Orchestration) error { // the response is empty, so the call fails
		_, err := durablehttp.JSON[int, int](o, durablehttp.Request{Method: "POST", URL: "http://127.0.0.1/charge"}, 1)
		return show(o, errors.Is(err, reprise.ErrOutcomeUnknown))
	}},
	patches.SelectReportsCancellation: {messages: canceled, code: func(o *reprise.Orchestration) error {
		first, err := oldruns.Select(o, yes.Receive(o), o.Timer(time.Hour))
		return errors.Join(err, show(o, first))
	}},
	patches.RefusedCallEnds: {refusal: "too much", code: inSaga(func(o *reprise.Orchestration, saga *reprise.Saga) error {
		saga.OnFailure(o, "booking", func(o *reprise.Orchestration) error { return errorOf(refund.Call(o, 1)) })
		return errorOf(charge.Call(o, 1))
	})},
	patches.AwaitsRequests: {failures: []*history.Failure{{Message: "no answer", Code: "reprise.outcome_unknown"}}, code: inSaga(pay)},
	patches.ServesInBackground: {messages: []history.Body{raised("yes", "1"), raised("no", "2")}, code: func(o *reprise.Orchestration) error {
		o.Background(func(o *reprise.Orchestration) {
			if errorOf(yes.Await(o)) == nil && errorOf(charge.Call(o, 1)) == nil {
				_, _ = refund.Call(o, 1)
			}
		})
		return errorOf(no.Await(o))
	}},
	patches.RetriesLocalTrouble: {localFailure: &history.Failure{Type: history.FailureTimeout, Message: "too slow"}, code: func(o *reprise.Orchestration) error {
		return errorOf(charge.Call(o, 1, reprise.Local()))
	}},
	patches.DoubtsServerErrors: {result: history.Payload(`{"Status":500,"URL":"http://127.0.0.1/charge"}`), code: func(o *reprise.Orchestration) error {
		_, err := durablehttp.JSON[int, int](o, durablehttp.Request{Method: "POST", URL: "http://127.0.0.1/charge"}, 1)
		return show(o, errors.Is(err, reprise.ErrOutcomeUnknown))
	}},
	patches.CarriedIsNoHistory: {input: history.Payload("null" + strings.Repeat(" ", 8<<20)), code: func(o *reprise.Orchestration) error {
		err := errorOf(charge.Call(o, 1))
		return errors.Join(err, show(o, o.ShouldContinueAsNew()))
	}},

	patches.RequestKey: {marker: true, seed: history.Seed{1}, result: history.Payload(`{"Status":200,"URL":"http://127.0.0.1/charge"}`), code: func(o *reprise.Orchestration) error {
		return errorOf(durablehttp.Call(o, durablehttp.Request{Method: "POST", URL: "http://127.0.0.1/charge/" + o.NewID()}))
	}},
	patches.RefusedResult: {marker: true, outsideResults: []history.Payload{history.Payload(`"one"`), history.Payload("2")}, code: func(o *reprise.Orchestration) error {
		n, err := reprise.NewActivity[int, int]("count").Call(o, 1)
		return errors.Join(err, show(o, n))
	}},
	patches.Edition: {marker: true, code: func(o *reprise.Orchestration) error {
		return show(o, map[bool]int{true: 1, false: 2}[oldruns.HasOldRules(o)])
	}},
	patches.RefusedUpdate: {
		marker: true, messages: []history.Body{&history.UpdateRequested{Request: "r", Name: "bid"}},
		code: func(o *reprise.Orchestration) error {
			bid, closed := reprise.NewUpdate[int, int]("bid"), error(nil)
			bid.Check(o, func(int) error { return closed })
			closed = errors.Join(o.Sleep(time.Hour), errors.New("too late"))
			return errorOf(reprise.WithTimeout(o, time.Hour, bid.Receive(o)))
		},
	},
	patches.StartsAndSends: {marker: true, code: func(o *reprise.Orchestration) error {
		return reprise.StartAndSend(o, program, reprise.None{}, yes, 1, reprise.ChildID("other"))
	}},
	patches.NotRecorded: {marker: true, code: func(o *reprise.Orchestration) error {
		recorded := o.Recorded(charge)
		return errors.Join(errorOf(charge.Call(o, 1)), show(o, recorded))
	}},
	patches.RefusedStart: {marker: true, refusal: "too much", code: charges()},
	patches.Overrun: {
		marker: true, overrun: &history.Failure{Type: history.FailureFlooded, Message: "too many"},
		code: inSaga(func(o *reprise.Orchestration, saga *reprise.Saga) error {
			return errorOf(reprise.Step(o, saga, charge, refund, 1).Await(o))
		}),
	},
	patches.RefusedByRates: {marker: true, code: charges(reprise.Uses(reprise.NewLimiter("bank", reprise.Units(1, time.Second))), reprise.Cost(2))},
	patches.LocalBegins: {marker: true, code: inSaga(func(o *reprise.Orchestration, saga *reprise.Saga) error {
		return errorOf(reprise.Step(o, saga, charge.With(reprise.Local()), refund, 1).Await(o))
	})},
	patches.LooksFor: {marker: true, code: func(o *reprise.Orchestration) error {
		_, found, err := yes.TryReceive(o)
		return errors.Join(err, show(o, found))
	}},
	patches.TurnFull: {marker: true, code: func(o *reprise.Orchestration) error {
		store, document := reprise.NewActivity[reprise.Raw, reprise.None]("store"), make(reprise.Raw, 12<<20)
		return errorOf(reprise.All(o, store.Start(o, document), store.Start(o, document), store.Start(o, document)))
	}},
	patches.Skipped: {marker: true, messages: []history.Body{raised("yes", `"one"`), raised("yes", "2")}, code: func(o *reprise.Orchestration) error {
		n, err := yes.Await(o)
		return errors.Join(err, show(o, n))
	}},
	patches.CodecError: { // the codec works on replay
		marker: true, messages: []history.Body{raised("yes", "1")}, recordedWith: []reprise.RegistryOption{reprise.WithCodec(brokenCodec{reprise.JSON})},
		code: func(o *reprise.Orchestration) error { return errorOf(yes.Await(o)) },
	},
	patches.DroppedFields: {marker: true, messages: []history.Body{raised("yes", `{"Who":"ann","trace":{"id":1}}`)}, code: func(o *reprise.Orchestration) error {
		return errorOf(reprise.NewEvent[struct{ Who string }]("yes").Await(o))
	}},
	patches.DefaultVersion: {marker: true, code: func(o *reprise.Orchestration) error { // what the executor does in place of the user's code
		if !o.Patched(patches.DefaultVersion) {
			return nil
		}
		return program.ContinueAsNew(o, reprise.None{}, reprise.NextVersion("2"))
	}},
}

// show makes a value the name of a step, so that a replay compares it.
func show(o *reprise.Orchestration, v any) error {
	return o.Shielded(func(o *reprise.Orchestration) error {
		return errorOf(reprise.NewActivity[int, reprise.None](fmt.Sprint("saw ", v)).Call(o, 0))
	})
}

func charges(options ...reprise.ActivityOption) func(*reprise.Orchestration) error {
	return func(o *reprise.Orchestration) error { return errorOf(charge.Call(o, 1, options...)) }
}

func inSaga(steps func(*reprise.Orchestration, *reprise.Saga) error) func(*reprise.Orchestration) error {
	return func(o *reprise.Orchestration) (err error) {
		var saga reprise.Saga
		defer saga.Compensate(o, &err)
		return steps(o, &saga)
	}
}

func pay(o *reprise.Orchestration, saga *reprise.Saga) error {
	return errorOf(reprise.Step(o, saga, charge, refund, 1).Await(o))
}

func payFromAccount(o *reprise.Orchestration, saga *reprise.Saga) error {
	return errorOf(reprise.Step(o, saga, withdraw.On(account.Key("a")), refund, 1).Await(o))
}

func raised(name, data string) history.Body {
	return &history.EventRaised{Name: name, Input: history.Payload(data)}
}

func errorOf[T any](_ T, err error) error { return err }

func must(err error) {
	if err != nil {
		panic(err)
	}
}

type causedError struct{ Cause error }

func (*causedError) Error() string     { return "caused" }
func (*causedError) ErrorCode() string { return "caused" }

type brokenError struct{}

func (brokenError) Error() string { return "broken" }
func (brokenError) Unwrap() error { panic("a bug in Unwrap") }

type brokenCodec struct{ reprise.Codec }

func (brokenCodec) Decode([]byte, any) error { return errors.New("the key service is busy") }
