package authoring_test

import (
	"bytes"
	"context"
	"encoding/gob"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/engine"
	"github.com/reprise-run/reprise/history"
)

// refusal wraps the error in its field.
type refusal struct {
	Bank string
	Err  error
}

func (r *refusal) Error() string   { return r.Bank + ": " + r.Err.Error() }
func (r *refusal) Unwrap() error   { return r.Err }
func (*refusal) ErrorCode() string { return "test.refusal" }

// report has errors in many places, and wraps none of them.
type report struct {
	origin
	All    []error
	ByItem map[string]error
	Last   *struct{ Err error }
	None   error
}

type origin struct {
	At    time.Time
	Cause error
}

func (r report) Error() string   { return "report: " + r.Cause.Error() }
func (report) ErrorCode() string { return "test.report" }

type gobCodec struct{}

func (gobCodec) Encode(v any) ([]byte, error) {
	var data bytes.Buffer
	err := gob.NewEncoder(&data).Encode(v)
	return data.Bytes(), err
}

func (gobCodec) Decode(data []byte, v any) error {
	return gob.NewDecoder(bytes.NewReader(data)).Decode(v)
}

func TestErrorsWithErrorFields(t *testing.T) {
	for _, codec := range []reprise.Codec{reprise.JSON, gobCodec{}} {
		original := fmt.Errorf("pay: %w", &refusal{"first", &refusal{"second", errors.Join(errGone, &declined{"no funds"})}})
		_, err := travel(t, codec, original)
		var first, second *refusal
		var d *declined
		if err.Error() != original.Error() || !errors.As(err, &first) || !errors.As(first.Err, &second) || !errors.As(second.Err, &d) {
			t.Fatalf("%T: %v has lost a type", codec, err)
		}
		if first.Error() != "first: second: gone\ndeclined: no funds" || second.Bank != "second" || d.Reason != "no funds" || !errors.Is(first, errGone) {
			t.Errorf("%T: restored %q", codec, first)
		}

		_, err = travel(t, codec, report{
			origin: origin{began, fmt.Errorf("look: %w", errGone)}, All: []error{errOther, errors.New("plain")},
			ByItem: map[string]error{"a": context.Canceled}, Last: &struct{ Err error }{errors.New("last")},
		})
		var r report
		if !errors.As(err, &r) || errors.Is(err, errGone) {
			t.Fatalf("%T: %v is no report, or wraps its field", codec, err)
		}
		if got := fmt.Sprint(r, r.All, r.ByItem, r.Last.Err, r.None); got != "report: look: gone [other plain] map[a:context canceled] last <nil>" ||
			!r.At.Equal(began) || !errors.Is(r.Cause, errGone) || !errors.Is(r.ByItem["a"], context.Canceled) {
			t.Errorf("%T: restored %s at %v", codec, got, r.At)
		}
	}
}

func TestPayloadErrorCrossesNodes(t *testing.T) {
	_, original := reprise.EncodePayload(reprise.JSON, "price", math.NaN())
	_, err := travel(t, reprise.JSON, original)
	var p *reprise.PayloadError
	if !errors.As(err, &p) || p.What != "price" || p.Error() != original.Error() {
		t.Errorf("%v became %+v", original, p)
	}
}

var (
	rate      = reprise.NewActivity[string, float64]("rate")
	rateChild = reprise.NewOrchestrator[string, float64]("rate-child")
	wallet    = reprise.NewEntity[int]("wallet")
	take      = reprise.NewOperation[string, float64](wallet, "take")
)

// rating returns a registry whose saga has one step, and then fails. The input says how the step ends.
func rating(step reprise.Doer[string, float64], log *[]string) *reprise.Registry {
	r := booking(func(o *reprise.Orchestration, s *reprise.Saga, in string) (int, error) {
		_, err := reprise.Step(o, s, step, release, in).Await(o)
		return 0, errors.Join(err, errGone)
	}, log)
	end := func(how string) (float64, error) {
		switch how {
		case "panics":
			panic(how)
		case "joined":
			return 0, errors.Join(append(slices.Repeat([]error{errOther}, 39), reprise.ErrOutcomeUnknown)...)
		}
		return math.NaN(), nil
	}
	reprise.Bind(r, rate, func(_ context.Context, how string) (float64, error) { return end(how) })
	reprise.Bind(r, take, func(_ *reprise.EntityContext, n *int, how string) (float64, error) { *n--; return end(how) })
	reprise.Bind(r, rateChild, func(o *reprise.Orchestration, how string) (float64, error) {
		if how == "inside" {
			return rate.Call(o, how)
		}
		return end(how)
	})
	reprise.Bind(r, reprise.NewActivity[string, string]("text"), func(context.Context, string) (string, error) { return "no number", nil })
	reprise.Bind(r, reprise.NewActivity[string, reprise.Raw]("large"), func(context.Context, string) (reprise.Raw, error) {
		return make(reprise.Raw, history.MaxPayloadBytes+1), nil
	})
	return r
}

func TestSagaUndoesWhatHadAnEffect(t *testing.T) {
	for name, c := range map[string]struct {
		step   reprise.Doer[string, float64]
		how    string
		undone bool
	}{
		"activity":              {rate, "nan", true},
		"local activity":        {rate.With(reprise.Local()), "nan", true},
		"child":                 {rateChild, "nan", true},
		"activity of a child":   {rateChild, "inside", true},
		"too large":             {reprise.NewActivity[string, float64]("large"), "nan", true},
		"not decodable":         {reprise.NewActivity[string, float64]("text"), "nan", true},
		"40 joined errors":      {rate, "joined", true},
		"input not decodable":   {reprise.NewActivity[string, float64]("double"), "nan", false},
		"operation":             {take.On(wallet.Key("w")), "nan", false},
		"operation that panics": {take.On(wallet.Key("w")), "panics", false},
	} {
		var log []string
		both(t, func() *reprise.Registry {
			log = nil
			r := rating(c.step, &log)
			reprise.Bind(r, double, func(_ context.Context, n int) (int, error) { return 2 * n, nil })
			return r
		}, "trip", fmt.Sprintf("%q", c.how))
		if undone := slices.Contains(log, "release "+c.how); undone != c.undone {
			t.Errorf("%s: undone: %t", name, undone)
		}
	}
}

// episodes returns a history. Each episode has what arrived, and then what was decided.
func episodes(all ...[]history.Body) (events []history.Event) {
	id := int32(0)
	for _, bodies := range all {
		events = append(events, history.Event{ID: history.NoID, Time: began, Body: history.OrchestratorStarted{}})
		for i, b := range bodies {
			e := history.Event{ID: history.NoID, Time: began, Body: b}
			if i > 0 {
				e.ID, id = id, id+1
			}
			events = append(events, e)
		}
	}
	return events
}

// continued replays a history, and then runs an episode for each event. It returns these episodes.
func continued(t *testing.T, r *reprise.Registry, past []history.Event, arrived ...history.Body) (all []history.Episode) {
	t.Helper()
	program, err := r.OrchestratorOf(past[1].Body.(*history.ExecutionStarted).Name, "")
	if err != nil {
		t.Fatal(err)
	}
	for i := 0; ; i++ {
		x := engine.New(program, engine.Identity{Hub: "default", Instance: "instance"})
		defer unload(x)
		if err := x.Replay(past); err != nil {
			t.Fatal(err)
		}
		if i == len(arrived) {
			return all
		}
		events := episodes([]history.Body{arrived[i]})
		episode, err := x.Run(events)
		if err != nil {
			t.Fatal(err)
		}
		all, past = append(all, episode), slices.Concat(past, events, episode.Decided)
	}
}

func decisions(e history.Episode) (text string) {
	for _, d := range e.Decided {
		text += history.Describe(d) + "\n"
	}
	return text
}

// Histories of release 0.3 replay with the decisions of that release.
func TestErrorsInEarlierHistories(t *testing.T) {
	lost := &history.Failure{
		Type: "*reprise.PayloadError", Code: "reprise.payload", Message: `output of activity "rate": encode float64: json: unsupported value: NaN`,
		NonRetriable: true, Data: history.Payload(`{"What":"output of activity \"rate\"","Err":{}}`),
	}
	start := &history.ExecutionStarted{Name: "trip", ExecutionID: "00ff", Input: history.Payload(`"a"`)}
	failed := &history.ExecutionCompleted{Status: history.Failed}
	var log []string

	t.Run("a saga that did not undo", func(t *testing.T) {
		continued(t, rating(rate, &log), episodes(
			[]history.Body{start, &history.TaskScheduled{Name: "rate"}},
			[]history.Body{&history.TaskFailed{Failure: lost}, failed}))
	})
	t.Run("a saga that undoes an operation", func(t *testing.T) {
		got := continued(t, rating(take.On(wallet.Key("w")), &log), episodes(
			[]history.Body{start, &history.EntityOperationCalled{Target: "@wallet@w", Operation: "take", Section: history.NoID}},
			[]history.Body{&history.EntityOperationFailed{Failure: &history.Failure{Type: history.FailurePanic}}, &history.TaskScheduled{Name: "release"}}),
			&history.TaskCompleted{TaskID: 1})
		if got[0].Completion() == nil {
			t.Errorf("it decided:\n%s", decisions(got[0]))
		}
	})
	t.Run("a step that an earlier release has run", func(t *testing.T) {
		got := continued(t, rating(rate, &log), episodes([]history.Body{start, &history.TaskScheduled{Name: "rate"}}), &history.TaskFailed{Failure: lost})
		if text := decisions(got[0]); !strings.Contains(text, `"release"`) {
			t.Errorf("it decided:\n%s", text)
		}
	})
	t.Run("errors.As", func(t *testing.T) {
		branches := booking(func(o *reprise.Orchestration, _ *reprise.Saga, in string) (int, error) {
			var r *refusal
			if _, err := charge.Call(o, in); errors.As(err, &r) {
				return double.Call(o, 1)
			}
			return reserve.Call(o, in)
		}, &log)
		began := []history.Body{start, &history.TaskScheduled{Name: "charge"}}
		refused := &history.TaskFailed{Failure: reprise.FailureOf(reprise.JSON, &refusal{"bank", errGone})}
		continued(t, branches, episodes(began, []history.Body{refused, &history.TaskScheduled{Name: "reserve"}}))
		if text := decisions(continued(t, branches, episodes(began), refused)[0]); !strings.Contains(text, `"double"`) {
			t.Errorf("it decided:\n%s", text)
		}
	})
}
