package authoring_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/engine"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/codecs"
)

var errKeyService = errors.New("the key service is busy")

// spellCodec fails for a number of calls, after a number of good ones.
type spellCodec struct {
	good, bad int
	panics    bool
}

func (c *spellCodec) check() error {
	if c.good--; c.good >= 0 || -c.good > c.bad {
		return nil
	}
	if c.panics {
		panic(errKeyService)
	}
	return fmt.Errorf("get the key: %w", errKeyService)
}

func (c *spellCodec) Encode(v any) ([]byte, error) {
	if err := c.check(); err != nil {
		return nil, err
	}
	return reprise.JSON.Encode(v)
}

func (c *spellCodec) Decode(data []byte, v any) error {
	if err := c.check(); err != nil {
		return err
	}
	return reprise.JSON.Decode(data, v)
}

// advance replays a history, and adds an episode if something arrives.
func advance(r *reprise.Registry, past []history.Event, arrived ...history.Body) ([]history.Event, error) {
	return advanceWith(func(*engine.Execution) {}, r, past, arrived...)
}

// letFail lets a panic fail the run, as after "reprise let-fail".
func letFail(x *engine.Execution) { x.LetFail(true) }

func advanceWith(prepare func(*engine.Execution), r *reprise.Registry, past []history.Event, arrived ...history.Body) ([]history.Event, error) {
	program, err := r.OrchestratorOf("test", "")
	if err != nil {
		return nil, err
	}
	x := engine.New(program, engine.Identity{})
	defer unload(x)
	x.SetLocalRunner(func(task engine.LocalTask) (history.Payload, *history.Failure, error) { return task.Input, nil, nil })
	prepare(x)
	if err := x.Replay(past); err != nil || len(arrived) == 0 {
		return past, err
	}
	events := storedTurn(arrived...)
	episode, err := x.Run(events)
	return slices.Concat(past, events, episode.Decided), err
}

var (
	startOfTest = &history.ExecutionStarted{Name: "test"}
	number      = reprise.NewEvent[int]("number")
)

func numberIs(text string) history.Body {
	return &history.EventRaised{Name: "number", Input: history.Payload(text)}
}

// numberAsResult reads the next event as the result of a step. A wait would skip an event that the codec refuses, but
// below format level 8 the code gets the error for a result.
func numberAsResult(o *reprise.Orchestration) (int, error) {
	data, err := reprise.NewEvent[reprise.Raw]("number").Await(o)
	if err != nil {
		return 0, err
	}
	return reprise.NewActivity[reprise.Raw, int]("echo", reprise.Local()).Call(o, data)
}

func TestReplaySeesWhatTheFirstRunSaw(t *testing.T) {
	codec, seen := new(spellCodec), ""
	r := with(func(o *reprise.Orchestration, _ int) (any, error) {
		look := func(step func() (any, error)) {
			defer func() { seen += fmt.Sprintln(recover()) }()
			v, err := step()
			var d *declined
			seen += fmt.Sprintln(v, err, errors.Is(err, errKeyService), errors.As(err, &d))
		}
		look(func() (any, error) { return never.Call(o, reprise.None{}) })
		for range 3 {
			look(func() (any, error) { return numberAsResult(o) })
			look(func() (any, error) { return nil, o.SetCustomStatus(1) })
		}
		return nil, o.WaitUntilCanceled()
	}, reprise.WithCodec(codec))()
	spells := []spellCodec{{}}
	for good := range 9 {
		for _, bad := range []int{1, 3, 1000} {
			spells = append(spells, spellCodec{good, bad, false}, spellCodec{good, bad, true})
		}
	}
	refusal := &history.TaskFailed{TaskID: 1, Failure: reprise.FailureOf(reprise.JSON, &declined{"no funds"})}
	for _, first := range spells {
		*codec, seen = first, ""
		past, err := advance(r, nil, startOfTest, refusal, numberIs("1"), numberIs("2"), numberIs(`"bad"`))
		want := seen
		if err != nil || first.bad == 1000 && !first.panics && !strings.Contains(want, "is busy true") {
			t.Fatalf("the first run with %+v: %v\n%s", first, err, want)
		}
		for _, later := range spells {
			*codec, seen = later, ""
			_, err := advance(r, past)
			if _, waits := errors.AsType[*codecs.Error](err); (!waits || later.bad < 3) && (err != nil || seen != want) {
				t.Fatalf("the first run with %+v saw\n%s\nthe replay with %+v: %v\n%s", first, want, later, err, seen)
			}
		}
	}
}

// countsErrors returns a registry whose orchestrator receives two events, and returns how many were invalid.
func countsErrors[T any](opts ...reprise.RegistryOption) *reprise.Registry {
	return with(func(o *reprise.Orchestration, n int) (any, error) {
		for range 2 {
			if _, err := reprise.NewEvent[T]("number").Await(o); err != nil {
				n++
			}
		}
		return n, nil
	}, opts...)()
}

func patchesIn(events []history.Event) (patches []string) {
	for _, e := range events {
		if p, ok := e.Body.(*history.PatchApplied); ok && history.EditionOf(p) == 0 {
			patches = append(patches, p.Patch)
		}
	}
	return patches
}

func wantEnd(t *testing.T, r *reprise.Registry, past []history.Event, last history.Body, result string, patches ...string) []history.Event {
	t.Helper()
	all, err := advance(r, past, last)
	if err == nil {
		_, err = advance(r, all)
	}
	if err != nil {
		t.Fatal(err)
	}
	if got := history.PayloadOf(all[len(all)-1].Body); string(got) != result || !slices.Equal(patchesIn(all), patches) {
		t.Errorf("the result is %s, with the patches %q; want %s and %q", got, patchesIn(all), result, patches)
	}
	return all
}

// The names of the patches are stored forms.
func TestCodecErrorsInOlderHistories(t *testing.T) {
	codec := new(spellCodec)
	r := countsErrors[int](reprise.WithCodec(codec))
	withError := storedTurn(startOfTest, numberIs(`"bad"`))
	wantEnd(t, r, withError, numberIs("2"), "1", "reprise.codec-errors-are-recorded-from-here")

	without := storedTurn(startOfTest, numberIs("1"))
	*codec = spellCodec{good: 2, bad: 3} // it fails after the wait has let the event pass
	all := wantEnd(t, r, without, numberIs("2"), "1", "reprise.codec-errors-are-recorded", "reprise.codec-error d3954ae9-1 042365a0 43466bde: get the key: the key service is busy")
	*codec = spellCodec{bad: 3}
	if _, err := advance(r, all); !errors.As(err, new(*codecs.Error)) {
		t.Errorf("the replay has believed an error in the older part: %v", err)
	}
	wantEnd(t, countsErrors[int](), withError, numberIs("2"), "1")
}

func TestOneofsInOlderHistories(t *testing.T) {
	r, old := countsErrors[*durabletask.PurgeInstancesRequest](), numberIs(`{"Request":{"InstanceId":"a"}}`)
	data, err := reprise.JSON.Encode(&durabletask.PurgeInstancesRequest{Request: &durabletask.PurgeInstancesRequest_InstanceId{InstanceId: "a"}})
	if err != nil || string(data) != `{"Request":{"InstanceId":"a"}}`+"\t" {
		t.Fatalf("encoded as %q, %v", data, err)
	}
	fresh := numberIs(string(data))
	past := storedTurn(startOfTest, old)
	wantEnd(t, r, past, fresh, "1")
	past = storedTurn(startOfTest, fresh)
	wantEnd(t, r, past, fresh, "0")
	wantEnd(t, r, past, old, "0", "reprise.decodes-oneofs")
}

// prefixCodec wraps what another codec encodes.
type prefixCodec struct{ reprise.Codec }

func (c prefixCodec) Decode(data []byte, v any) error { return c.Codec.Decode(data[len("v1:"):], v) }

// fixedCodec decodes nothing, and returns its error.
type fixedCodec struct {
	reprise.Codec
	err error
}

func (c *fixedCodec) Decode([]byte, any) error { return c.err }

func TestOneofsInOlderHistoriesOfACustomCodec(t *testing.T) {
	type message = *durabletask.PurgeInstancesRequest
	const text = `v1:{"Request":{"InstanceId":"a"}}`
	codec, old, fresh := reprise.WithCodec(prefixCodec{reprise.JSON}), numberIs(text), numberIs(text+"\t")
	past := storedTurn(startOfTest, old)
	wantEnd(t, countsErrors[message](codec), past, fresh, "1", "reprise.codec-errors-are-recorded-from-here")
	withoutJSON := reprise.WithCodec(&fixedCodec{Codec: reprise.JSON})
	wantEnd(t, countsErrors[message](withoutJSON), past, old, "0", "reprise.codec-errors-are-recorded")
	past = storedTurn(startOfTest, fresh)
	wantEnd(t, countsErrors[message](codec), past, old, "0", "reprise.decodes-oneofs", "reprise.codec-errors-are-recorded")
}

// A new release may read its results in another order.
func TestCodecErrorStaysWithItsPayload(t *testing.T) {
	codec := new(spellCodec)
	release := func(order ...int) *reprise.Registry {
		return with(func(o *reprise.Orchestration, _ int) (any, error) {
			futures, got := []reprise.Future[int]{number.Receive(o), number.Receive(o)}, make([]int, 2)
			for _, i := range order {
				got[i], _ = futures[i].Await(o)
			}
			_, err := number.Await(o)
			return got, err
		}, reprise.WithCodec(codec))()
	}
	first := release(0, 1)
	*codec = spellCodec{good: 1, bad: 3}
	past, _ := advance(first, nil, startOfTest, numberIs("1"), numberIs("2"))
	wantEnd(t, release(1, 0), past, numberIs("3"), "[2,0]", patchesIn(past)...)
}

var errNegative = reprise.NewError("test.negative", "the number is negative")

// pickyCodec refuses negative numbers, unless it is lenient.
type pickyCodec struct {
	reprise.Codec
	lenient bool
}

func (c *pickyCodec) Decode(data []byte, v any) error {
	if data[0] == '-' && !c.lenient {
		return &strconv.NumError{Num: string(data), Err: errNegative}
	}
	return c.Codec.Decode(data, v)
}

func TestOrchestratorFindsTheErrorsOfItsCodec(t *testing.T) {
	codec := &pickyCodec{Codec: reprise.JSON}
	r := with(func(o *reprise.Orchestration, _ int) (any, error) {
		_, err := numberAsResult(o)
		refused, ok := errors.AsType[*strconv.NumError](err)
		if n, _ := numberAsResult(o); n == 0 || !ok {
			return nil, err
		}
		return refused.Num, nil
	}, reprise.WithCodec(codec))()
	past, _ := advance(r, nil, startOfTest, numberIs("-1"))
	wantEnd(t, r, past, numberIs("1"), `"-1"`, patchesIn(past)...)

	failed, err := advance(r, past, numberIs("0"))
	if err != nil {
		t.Fatal(err)
	}
	causes := slices.Collect(failed[len(failed)-1].Body.(*history.ExecutionCompleted).Failure.All())
	if !slices.ContainsFunc(causes, func(f *history.Failure) bool { return f.Code == "test.negative" }) {
		t.Error("the caller does not get the code of the codec's error")
	}

	codec.lenient = true
	if _, err := advance(r, past); !errors.As(err, new(*codecs.Error)) {
		t.Errorf("the replay has gone on without the error that the code had found: %v", err)
	}
}

type serviceError struct {
	Status  int
	Again   bool
	Request string
}

func (e *serviceError) Error() string { return fmt.Sprint("status ", e.Status) }

func TestReplayGoesOnAfterAnOutageThatTheCodeHasInspected(t *testing.T) {
	codec := &fixedCodec{Codec: reprise.JSON}
	r := with(func(o *reprise.Orchestration, _ int) (any, error) {
		_, err := numberAsResult(o)
		refused, _ := errors.AsType[*serviceError](err)
		unreachable := errors.As(err, new(*url.Error))
		_, err = reprise.NewEvent[reprise.Raw]("number").Await(o)
		return []any{refused, unreachable}, err
	}, reprise.WithCodec(codec))()
	during := func(outage error) ([]history.Event, error) {
		codec.err = outage
		return advance(r, nil, startOfTest, numberIs("1"))
	}

	past, _ := during(&serviceError{Status: 503, Again: true})
	for _, codec.err = range []error{nil, &serviceError{Status: 429}} {
		wantEnd(t, r, past, numberIs("2"), `[{"Status":503,"Again":true,"Request":""},false]`, patchesIn(past)...)
	}
	const stored = " eyJTdGF0dXMiOjUwMywiQWdhaW4iOnRydWUsIlJlcXVlc3QiOiIifQ"
	if note := patchesIn(past)[2]; !strings.HasSuffix(note, stored) {
		t.Errorf("the value is stored as %q", note)
	}
	past, _ = during(&serviceError{Status: 400, Request: "secret"})
	if note := patchesIn(past)[2]; len(strings.Fields(note)) != 2 {
		t.Errorf("%q tells more than the text of the error", note)
	}
	for _, outage := range []error{&url.Error{Op: "Post", Err: context.DeadlineExceeded}, errHungUp} {
		if _, err := during(outage); !errors.As(err, new(*codecs.Error)) {
			t.Errorf("the code has decided on %q, which no replay gets: %v", outage, err)
		}
	}
}

// errHungUp is what net/http returns if a proxy closes the connection.
var errHungUp = &url.Error{Op: "Post", URL: "https://keys", Err: io.EOF}

func TestOlderHistoryDoesNotBelieveTheNetwork(t *testing.T) {
	codec := &fixedCodec{Codec: reprise.JSON}
	r := countsErrors[int](reprise.WithCodec(codec))
	past := storedTurn(startOfTest, numberIs("1"))
	codec.err = errHungUp
	if _, err := advance(r, past); !errors.As(err, new(*codecs.Error)) {
		t.Errorf("the replay has believed an error that the first run did not have: %v", err)
	}
}

// mustCodec panics with the errors of another.
type mustCodec struct{ reprise.Codec }

func (c mustCodec) Decode(data []byte, v any) error {
	if err := c.Codec.Decode(data, v); err != nil {
		panic(err)
	}
	return nil
}

// Bad data must still park as a panic, so that an operator can let the run fail.
func TestPanicDuringAnOutageWaitsForTheCodec(t *testing.T) {
	for cause, waits := range map[error]bool{
		errHungUp: true, errNegative: false, &url.Error{Op: "Get", Err: errNegative}: false,
		&net.OpError{Op: "dial", Err: &net.DNSError{IsNotFound: true}}: false,
	} {
		fails := &fixedCodec{reprise.JSON, cause}
		for _, codec := range []reprise.Codec{fails, mustCodec{fails}} {
			r := with(func(o *reprise.Orchestration, _ int) (any, error) {
				n, _ := numberAsResult(o)
				return 1 / n, nil
			}, reprise.WithCodec(codec))()
			_, err := advance(r, nil, startOfTest, numberIs("1"))
			if errors.As(err, new(*codecs.Error)) != waits || errors.As(err, new(*engine.ParkedPanic)) == waits {
				t.Errorf("%q of a %T gives: %v", cause, codec, err)
			}
		}
	}
}

func TestReplayLeavesATargetThatTheFirstRunDidNotFind(t *testing.T) {
	codec := &fixedCodec{reprise.JSON, errKeyService}
	r := with(func(o *reprise.Orchestration, _ int) (any, error) {
		_, err := numberAsResult(o)
		var refused *serviceError
		errors.As(err, &refused)
		_, err = reprise.NewEvent[reprise.Raw]("number").Await(o)
		return refused != nil, err
	}, reprise.WithCodec(codec))()
	past, _ := advance(r, nil, startOfTest, numberIs("1"))
	codec.err = &serviceError{Status: 403}
	wantEnd(t, r, past, numberIs("2"), "false", patchesIn(past)...)
}
