package history

import (
	"bytes"
	"encoding/hex"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/vmihailenco/msgpack/v5"

	"github.com/reprise-run/reprise/internal/pack"
)

var rewrite = flag.Bool("rewrite-golden", false, "rewrite the golden files; a changed file is a changed format")

// every returns events of each kind: one with every field set, and one with as few as possible.
func every() []Event {
	at := time.Date(2026, 11, 23, 13, 0, 0, 123, time.UTC)
	failure := &Failure{Type: "*shop.Error", Code: "shop.broken", Message: "broken", Stack: "goroutine 1", NonRetriable: true,
		Data: Payload(`{"n":1}`), Inner: []*Failure{{Message: "inner"}}, Extra: []byte{9}}
	parent := &ParentInstance{Name: "p", Instance: "i", Execution: "e", TaskID: 3, Depth: 2}
	return []Event{
		{ID: NoID, Time: at, Body: OrchestratorStarted{}},
		{ID: NoID, Time: at, Body: &ExecutionStarted{Name: "order.fulfil", Version: "2", Input: Payload(`{"id":7}`), ExecutionID: "00ff",
			Parent: parent, ScheduledStart: at, Trace: Trace{Parent: "00-1"}, Tags: map[string]string{"b": "2", "a": "1"}, Deadline: at.Add(time.Hour)}, Extra: []byte{1, 2}},
		{ID: 9, Time: at, Body: &ExecutionCompleted{Status: Failed, Result: Payload(`null`), Failure: failure}},
		{ID: NoID, Time: at, Body: &ExecutionTerminated{Reason: Payload(`"why"`), Recurse: true}},
		{ID: 0, Time: at, Body: &TaskScheduled{Name: "stock.reserve", Version: "1", Input: Payload(`""`), Trace: Trace{Parent: "00-2"}, Timeout: time.Minute, Tags: map[string]string{"x": "y"},
			Retry: &RetryPolicy{MaxAttempts: 5, First: time.Second, Backoff: 2, MaxInterval: time.Hour, Total: 2 * time.Hour, NonRetryable: []string{"shop.broken"}}}},
		{ID: NoID, Time: at, Body: &TaskCompleted{TaskID: 1 << 30, Result: Payload{}}},
		{ID: NoID, Time: at, Body: &TaskFailed{TaskID: 2, Failure: failure}},
		{ID: 3, Time: at, Body: &TaskCanceled{TaskID: 0, Reason: "late"}},
		{ID: 4, Time: at, Body: &TimerCreated{FireAt: at.Add(72 * time.Hour)}},
		{ID: NoID, Time: at, Body: &TimerFired{TimerID: 4, FireAt: at}},
		{ID: 5, Time: at, Body: &TimerCanceled{TimerID: 4}},
		{ID: 6, Time: at, Body: &SubOrchestrationInstanceCreated{Instance: "kid", Name: "shop.kid", Version: "3", Input: Payload(`1`), Detached: true, Trace: Trace{Parent: "00-3"}, Tags: map[string]string{"x": "y"}, Timeout: time.Hour}},
		{ID: NoID, Time: at, Body: &SubOrchestrationInstanceCompleted{TaskID: 6, Result: Payload(`2`)}},
		{ID: NoID, Time: at, Body: &SubOrchestrationInstanceFailed{TaskID: 6, Failure: failure}},
		{ID: 7, Time: at, Body: &SubOrchestrationInstanceCanceled{TaskID: 6, Request: true, Reason: "late"}},
		{ID: 8, Time: at, Body: &EventSent{Instance: "other", Name: "approved", Input: Payload(`3`)}},
		{ID: NoID, Time: at, Body: &EventRaised{Name: "Approved", Input: Payload(`4`)}},
		{ID: 15, Time: at, Body: &LocalTaskRun{Name: "stock.count", Attempt: 2, Result: Payload(`8`), Failure: failure}},
		{ID: 10, Time: at, Body: &EntityOperationSignaled{Target: "@counter@a", Operation: "add", Input: Payload(`5`), ScheduledTime: at, Trace: Trace{Parent: "00-4"}}},
		{ID: 11, Time: at, Body: &EntityOperationCalled{Target: "@counter@a", Operation: "get", Input: Payload(`6`), Section: 9, Trace: Trace{Parent: "00-5"}, Caller: parent}},
		{ID: NoID, Time: at, Body: &EntityOperationCompleted{TaskID: 11, Result: Payload(`7`)}},
		{ID: NoID, Time: at, Body: &EntityOperationFailed{TaskID: 11, Failure: failure}},
		{ID: 12, Time: at, Body: &EntityOperationCanceled{TaskID: 11}},
		{ID: 13, Time: at, Body: &EntityLockRequested{LockSet: []InstanceID{"@counter@a", "@counter@b"}, Holder: parent}},
		{ID: NoID, Time: at, Body: &EntityLockGranted{TaskID: 13}},
		{ID: 14, Time: at, Body: &EntityUnlockSent{TaskID: 13, Holder: parent}},
		{ID: 16, Time: at, Body: &PatchApplied{Patch: "two-phases"}},
		{ID: NoID, Time: at, Body: &UpdateRequested{Request: "r1", Sent: at, Name: "price", Input: Payload(`9`)}},
		{ID: 17, Time: at, Body: &UpdateCompleted{Request: "r1", Sent: at, Name: "price", Result: Payload(`10`), Failure: failure}},
		{Body: &PatchApplied{}}, {Body: &UpdateRequested{}}, {Body: &UpdateCompleted{}},
		{Body: &EntityOperationSignaled{}}, {Body: &EntityOperationCalled{}}, {Body: &EntityOperationCompleted{}}, {Body: &EntityOperationFailed{}},
		{Body: &EntityOperationCanceled{}}, {Body: &EntityLockRequested{}}, {Body: &EntityLockGranted{}}, {Body: &EntityUnlockSent{}}, {Body: &LocalTaskRun{}},
		{ID: NoID, Time: at, Body: &ExecutionCancelRequested{Reason: "enough"}}, {Body: &ExecutionCancelRequested{}},
		{ID: 16, Time: at, Body: &TaskScheduled{Name: "card.charge", Options: &TaskOptions{HeartbeatTimeout: time.Second, ScheduleToStart: time.Minute,
			ScheduleToClose: time.Hour, AtMostOnce: true, Priority: -3, FairnessKey: "tenant", Nodes: map[string]string{"zone": "a", "gpu": "true"}}}},
		{ID: NoID, Body: &ExecutionStarted{}}, {Body: &ExecutionCompleted{}}, {Body: &ExecutionTerminated{}}, {Body: &TaskScheduled{}},
		{Body: &TaskCompleted{}}, {Body: &TaskFailed{}}, {Body: &TaskCanceled{}}, {Body: &TimerCreated{}}, {Body: &TimerFired{}}, {Body: &TimerCanceled{}},
		{Body: &SubOrchestrationInstanceCreated{}}, {Body: &SubOrchestrationInstanceCompleted{}}, {Body: &SubOrchestrationInstanceFailed{}}, {Body: &SubOrchestrationInstanceCanceled{}}, {Body: &EventSent{}}, {Body: &EventRaised{}},
		{ID: 20, Time: at, Body: &ExecutionCompleted{Status: ContinuedAsNew, Result: Payload(`11`), NextVersion: "2.0"}},
		{ID: NoID, Time: at, Body: &ExecutionStarted{Name: "o", Trace: Trace{"00-6", "a=1"}}},
		{ID: 21, Time: at, Body: &TaskScheduled{Name: "t", Trace: Trace{"00-7", "a=2"}}},
		{ID: 22, Time: at, Body: &TaskScheduled{Name: "t", Trace: Trace{"00-8", "a=3"}, Options: &TaskOptions{AtMostOnce: true}}},
		{ID: 23, Time: at, Body: &SubOrchestrationInstanceCreated{Instance: "kid", Trace: Trace{"00-9", "a=4"}}},
		{ID: 24, Time: at, Body: &EntityOperationSignaled{Target: "@counter@a", Trace: Trace{"00-10", "a=5"}}},
		{ID: 25, Time: at, Body: &EntityOperationCalled{Target: "@counter@a", Trace: Trace{"00-11", "a=6"}, Caller: parent}},
		{ID: 26, Time: at, Body: &EventSent{Instance: "kid", Name: "e", Trace: Trace{"00-12", "a=7"}}},
		{ID: 27, Time: at, Body: &EventSent{Instance: "kid", Name: "e", Trace: Trace{Parent: "00-13"}}},
		{ID: NoID, Time: at, Body: &EventRaised{Name: "e", Trace: Trace{"00-14", "a=8"}}},
		{ID: NoID, Time: at, Body: &EventRaised{Name: "e", Trace: Trace{Parent: "00-15"}}},
		{ID: NoID, Time: at, Body: &TaskFailed{TaskID: 28, Failure: &Failure{Message: "no", MayHaveActed: true, Inner: []*Failure{{Message: "plain"}}}}},
		{ID: NoID, Time: at, Body: &TaskFailed{TaskID: 29, Failure: &Failure{Message: "no"}, Progress: Payload(`12`)}},
		{ID: 30, Time: at, Body: &TaskScheduled{Name: "t", SinceFirst: 2, Earlier: 1}},
		{ID: 31, Time: at, Body: &TaskScheduled{Name: "t", SinceFirst: 3, Earlier: 2, Progress: Payload(`13`)}},
		{ID: NoID, Time: at, Body: &ExecutionSuspended{Reason: "a check"}}, {Body: &ExecutionSuspended{}},
		{ID: NoID, Time: at, Body: &ExecutionResumed{Reason: "checked"}}, {Body: &ExecutionResumed{}},
		{ID: NoID, Time: at, Body: &ExecutionRewound{Reason: "fixed", Execution: "01ff"}},
		{ID: NoID, Time: at, Body: &ExecutionRewound{Start: &ExecutionStarted{Name: "kid", ExecutionID: "02ff"}}}, {Body: &ExecutionRewound{}},
		{ID: NoID, Time: at, Body: &ExecutionStarted{Name: "o", ExecutionID: "04ff", ForkOf: "order-42"}},
		{ID: NoID, Time: at, Body: &ExecutionRewound{Execution: "03ff", Fork: "order-42-try"}},
		{ID: NoID, Time: at, Body: &ExecutionRewound{Reason: "fixed", Execution: "03ff", Failure: "broken"}},
		{ID: NoID, Time: at, Body: &TaskFailed{TaskID: 32, Failure: &Failure{Message: "no", Activity: &FailedActivity{Instance: "i", TaskID: 32, Name: "t", Attempts: 2}}}},
		{ID: 33, Time: at, Body: &SubOrchestrationInstanceCreated{Instance: "kid", Name: "shop.kid", Detached: true, TellEnd: "ended"}},
		{ID: 34, Time: at, Body: &SubOrchestrationInstanceCanceled{TaskID: NoID, Request: true, Reason: "late", Instance: "kid"}},
		{ID: NoID, Time: at, Body: &ExecutionStarted{Name: "shop.kid", ExecutionID: "05ff", Parent: &ParentInstance{Name: "@q", Instance: "@q@1", Execution: "06ff", TaskID: 33, Operation: "ended"}}},
		{ID: NoID, Time: at, Body: &TaskCompleted{TaskID: 35, Attempts: []Attempt{{Number: 1, Node: "n1", Took: time.Millisecond}}}},
		{ID: NoID, Time: at, Body: &TaskFailed{TaskID: 36, Failure: &Failure{Message: "no"}, Attempts: []Attempt{
			{Number: 1, End: at, Error: "lost"}, {Number: 1, Node: "n2", Took: time.Second, End: at, Error: "no", Retry: at.Add(time.Hour)}, {Number: 2, End: at},
		}}},
		{ID: NoID, Time: at, Body: &ExecutionRewound{Execution: "07ff", Children: []KeptChild{
			{Instance: "01ff:0003", Fingerprint: (&SubOrchestrationInstanceCreated{Name: "shop.kid", Input: Payload(`1`)}).Fingerprint()},
		}}},
		{ID: 37, Time: at, Body: &TaskCanceled{TaskID: 1, Attempts: []Attempt{{Number: 1, End: at, Error: "no"}}}},
		{ID: NoID, Time: at, Body: &ExecutionCompleted{Status: Terminated, Abandoned: []AbandonedTask{
			{TaskID: 2, Attempts: []Attempt{{Number: 1, End: at, Error: "no"}, {Number: 2, Node: "n1"}}},
		}}},
		{ID: 38, Time: at, Body: &SubOrchestrationInstanceCreated{Instance: "kid", Name: "shop.kid", Detached: true, ScheduledStart: at}},
		{ID: 39, Time: at, Body: &SubOrchestrationInstanceCreated{Instance: "kid", Name: "shop.kid", Detached: true, ReplacesEnded: true}},
		{ID: NoID, Time: at, Body: &ExecutionStarted{Name: "shop.kid", ExecutionID: "08ff", ReplacesEnded: true}},
		{ID: NoID, Time: at, Body: &EntityOperationCalled{Operation: "get", Section: NoID, Request: "r1", Sent: at}},
		{ID: NoID, Time: at, Body: &ExecutionStarted{Name: "o", Queue: &QueueEntry{Queue: "runs", Key: "acme"}}},
		{ID: 40, Time: at, Body: &SubOrchestrationInstanceCreated{Instance: "kid", Queue: &QueueEntry{Queue: "runs", Limits: &QueueLimits{3, 200, 10, FullCancelsOldest, false}}}},
		{ID: 41, Time: at, Body: &PlaceReleased{}}, {ID: 42, Time: at, Body: &PlaceRequested{}}, {ID: NoID, Time: at, Body: &PlaceGranted{TaskID: 42}},
		{ID: NoID, Time: at, Body: &QueueMessage{
			Op: QueueAsk, Entry: QueueEntry{Queue: "runs", Key: "acme", Limits: &QueueLimits{PerKey: 3}}, Ticket: Ticket{"09ff", 7}, MayRefuse: true, Tentative: true, Returning: true, OldLimits: true,
		}},
		{ID: NoID, Time: at, Body: &QueueMessage{Op: QueueRefuse, Failure: &Failure{Type: FailureQueueFull, Message: "full"}}},
		{ID: 43, Time: at, Body: &TaskScheduled{Name: "t", Options: &TaskOptions{
			Limiter: &LimiterUse{"provider", "acme", 500, Rates{Quota{20, time.Second}, Quota{400_000, time.Minute}, 5}},
		}}},
		{ID: NoID, Time: at, Body: &ExecutionStarted{Name: "o", Parent: &ParentInstance{Name: "p", Instance: "i", Execution: "e", Depth: 1, Places: "runs\x00"}}},
		{ID: 44, Time: at, Body: &TimerCreated{FireAt: at, Step: &AwaitedStep{TaskID: 43, Name: "t", Child: "c", Local: true}}},
		{ID: NoID, Time: at, Body: &TimerFired{TimerID: 44, FireAt: at, NotBegun: true}},
		{ID: NoID, Time: at, Body: &SagaAbove{Episode: 3, Decision: 4000}},
		{ID: NoID, Time: at, Body: &QueueMessage{
			Op: QueueRelease, Ordered: true, For: "kid", Age: 9, Again: true, Unconfirmed: true, Away: true, Strays: &Strays{at, []Stray{{"kid", time.Second}}}, Prepared: 8,
		}},
		{ID: 45, Time: at, Body: &EventSent{Instance: "i", Name: "e", Tags: map[string]string{"a": "1"}}},
		{ID: NoID, Time: at, Body: &EventRaised{Name: "e", Tags: map[string]string{"a": "2"}}},
		{ID: NoID, Time: at, Body: &UpdateRequested{Request: "r", Sent: at, Name: "u", Tags: map[string]string{"a": "3"}}},
		{ID: 46, Time: at, Body: &TaskCancelRequested{TaskID: 43, Reason: "late", Grace: time.Minute}},
		{ID: NoID, Time: at, Body: &TaskCompleted{TaskID: 43, Attempts: []Attempt{{Number: 1, Node: "w1", Release: "v2"}}}},
		{ID: NoID, Time: at, Body: &SuspendedAbove{By: "order-1", Reason: "the bank is down"}},
		{ID: 47, Time: at, Body: &TaskScheduled{Name: "t", Key: StepKey{1, 15: 2}}},
		{ID: 48, Time: at, Body: &SubOrchestrationInstanceCreated{Instance: StepKey{3}.Child(), Name: "shop.kid", Generated: true}},
		{ID: 0, Time: at, Body: EditionRecord(2), Extra: Seed{4}.Extra()},
		{ID: NoID, Time: at, Body: &TaskCompleted{TaskID: 47, Attempts: []Attempt{{Number: 2, Node: "n1", KeyRead: true}}}},
		{ID: 49, Time: at, Body: &SubOrchestrationInstanceCreated{Instance: "kid", Queue: &QueueEntry{Queue: "runs", Limits: &QueueLimits{PerKey: 3, FreeWhileWaiting: true}, Priority: -7}}},
		{ID: NoID, Time: at, Body: &QueueMessage{Op: QueueAsk, Entry: QueueEntry{Queue: "runs", Priority: 100}, Ordered: true}},
		{ID: NoID, Time: at, Body: &QueueMessage{Op: QueueGrant, Entry: QueueEntry{Queue: "runs"}, Ordered: true, Frees: true}},
	}
}

// A newer version can open old data.
func TestGoldenEvents(t *testing.T) {
	path := filepath.Join("testdata", "events.v1.hex")
	got := EncodeEvents(every())
	if *rewrite {
		if err := os.WriteFile(path, []byte(hex.EncodeToString(got)+"\n"), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	stored, err := hex.DecodeString(strings.TrimSpace(string(text)))
	if err != nil {
		t.Fatal(err)
	}
	if !bytes.Equal(got, stored) {
		t.Errorf("the stored form of events has changed:\n got %x\nwant %x", got, stored)
	}
	events, err := DecodeEvents(stored)
	if err != nil {
		t.Fatal(err)
	}
	if !reflect.DeepEqual(events, every()) {
		t.Errorf("stored events read as\n%v\nwant\n%v", events, every())
	}
	offsets, err := EventOffsets(stored)
	if err != nil {
		t.Fatal(err)
	}
	for i, want := range events {
		if e, err := DecodeEvent(stored[offsets[i]:offsets[i+1]]); err != nil || !reflect.DeepEqual(e, want) {
			t.Errorf("event %d alone reads as %v, %v; want %v", i, e, err, want)
		}
	}
}

// Events of older versions lack the newest fields.
func TestDecodeOlder(t *testing.T) {
	old, err := hex.DecodeString(strings.TrimSpace(read(t, filepath.Join("testdata", "events.older.hex"))))
	if err != nil {
		t.Fatal(err)
	}
	events, err := DecodeEvents(old)
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, e := range events {
		switch b := e.Body.(type) {
		case *ExecutionStarted:
			got = append(got, fmt.Sprint(b.Name, b.Deadline.IsZero()))
		case *TaskCanceled:
			got = append(got, Describe(e))
		case *SubOrchestrationInstanceCanceled:
			got = append(got, Describe(e))
		case *SubOrchestrationInstanceCreated:
			got = append(got, fmt.Sprint(b.Name, b.Timeout))
		}
	}
	want := []string{"order.fulfiltrue", "#3 TaskCanceled of=#0", "shop.kid0s", "#7 SubOrchestrationInstanceCanceled of=#6", "true", "#0 TaskCanceled of=#0", "0s", "#0 SubOrchestrationInstanceCanceled of=#0"}
	if !slices.Equal(got, want) {
		t.Errorf("%q, want %q", got, want)
	}
}

func read(t *testing.T, path string) string {
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func TestDecodeUnknownKind(t *testing.T) {
	w := pack.NewWriter(0, 1)
	w.Array(1)
	w.Array(5)
	w.Int(200)
	w.Int(0)
	w.Int(0)
	w.Nil()
	w.Array(0)
	if _, err := DecodeEvents(w.Bytes()); !errors.Is(err, pack.ErrMalformed) || !strings.Contains(err.Error(), "kind 200") {
		t.Errorf("an event of a later version reads as %v", err)
	}
}

// If a newer version has added a field to an event, or to the failure in it, the event is refused. See
// DecodeEvents for the reasons.
func TestDecodeUnknownField(t *testing.T) {
	for _, e := range every() {
		var events []any
		if err := msgpack.Unmarshal(EncodeEvents([]Event{e})[2:], &events); err != nil {
			t.Fatal(err)
		}
		decode := func() error {
			w := pack.NewWriter(0, 1)
			write(w, events[0])
			_, err := DecodeEvents(w.Bytes())
			return err
		}
		if err := decode(); err != nil {
			t.Errorf("%s: %v", Describe(e), err)
		}
		event := events[0].([]any)[0].([]any)
		grown := []*any{&event[4]}
		if FailureIn(e.Body) != nil {
			for i, field := range event[4].([]any) {
				if _, failure := field.([]any); failure {
					grown = append(grown, &event[4].([]any)[i])
					break
				}
			}
		}
		if fields := event[4].([]any); AttemptsIn(e.Body) != nil {
			grown = append(grown, &fields[len(fields)-1].([]any)[0])
		}
		for _, array := range grown {
			known := *array
			*array = append(slices.Clone(known.([]any)), make([]any, 16)...)
			if err := decode(); !errors.Is(err, pack.ErrMalformed) || !strings.Contains(err.Error(), "a newer one has written it") {
				t.Errorf("%s with fields of a newer version: %v", Describe(e), err)
			}
			*array = known
		}
	}
}

// write writes a value that the msgpack library has read.
func write(w *pack.Writer, v any) {
	switch v := v.(type) {
	case nil:
		w.Nil()
	case []any:
		w.Array(len(v))
		for _, x := range v {
			write(w, x)
		}
	case bool:
		w.Bool(v)
	case float64:
		w.Float(v)
	case string:
		w.String(v)
	case []byte:
		w.Binary(v)
	default:
		n := reflect.ValueOf(v)
		if n.CanInt() {
			w.Int(n.Int())
		} else {
			w.Int(int64(n.Uint()))
		}
	}
}

// Failures that nest too deep are shortened, not refused, because they are a user's data.
func TestDeepFailure(t *testing.T) {
	deep := &Failure{Message: "bottom"}
	for range 1000 {
		deep = &Failure{Message: "outer", Inner: []*Failure{deep}}
	}
	events, err := DecodeEvents(EncodeEvents([]Event{{Body: &TaskFailed{Failure: deep}}}))
	if err != nil {
		t.Fatal(err)
	}
	depth := 0
	for f := events[0].Body.(*TaskFailed).Failure; len(f.Inner) > 0; f = f.Inner[0] {
		depth++
	}
	if depth != maxStoredDepth {
		t.Errorf("failure comes back %d deep, want %d", depth, maxStoredDepth)
	}
}

// Events that were decoded survive encoding and decoding. Anything else is an error, never a panic or a
// giant allocation.
func FuzzDecodeEvents(f *testing.F) {
	all := every()
	f.Add(EncodeEvents(all))
	for _, e := range all {
		f.Add(EncodeEvents([]Event{e}))
	}
	f.Add([]byte{pack.Version, pack.Flags, 0x91, 0xdd, 0xff, 0xff, 0xff, 0xff})
	f.Fuzz(func(t *testing.T, data []byte) {
		events, err := DecodeEvents(data)
		if err != nil {
			return
		}
		again, err := DecodeEvents(EncodeEvents(events))
		if err != nil {
			t.Fatalf("decoded events do not survive: %v", err)
		}
		twin, _ := DecodeEvents(data) // differs from events only if they have a NaN, which equals nothing
		if !reflect.DeepEqual(events, again) && reflect.DeepEqual(events, twin) {
			t.Errorf("%v became %v", events, again)
		}
	})
}

func BenchmarkEncodeEvents(b *testing.B) {
	events := every()[:6]
	for b.Loop() {
		EncodeEvents(events)
	}
}
