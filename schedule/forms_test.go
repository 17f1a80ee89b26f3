package schedule

import (
	"bytes"
	"encoding/json"
	"flag"
	"os"
	"reflect"
	"testing"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/testing/wiretest"
)

var rewrite = flag.Bool("rewrite-golden", false, "rewrite the golden file; a changed file is a changed format")

// forms has what the entity of a schedule stores, and the inputs of its operations.
type forms struct {
	State    State
	Commands []Command
	WakeUp   WakeUp
	Level8   struct {
		State    State
		Commands []Command
	}
	Level7 struct {
		State    State
		Commands []Command
	}
}

func exampleForms() forms {
	at := func(minute time.Duration) time.Time { return noon.Add(minute * time.Minute) }
	f := forms{
		State: State{
			Spec: Spec{
				Name: "n", Description: "a report", Tags: map[string]string{"team": "sales"}, Cron: "* * * * *", Zone: "Europe/Berlin",
				Jitter: Duration(time.Second), From: at(1), Until: at(99), Runs: 50, Overlap: Cancel, Missed: RunAll, TooLate: Duration(90 * time.Minute),
				Target: Target{Orchestration: "report", Version: "2", Input: history.Payload(`"eu"`)},
			},
			Created: at(2), Changed: at(3), Paused: true, Reason: "stocktaking", Trouble: "no such zone", Decided: at(4), DecidedLocal: at(124), WakeNumber: 7, WakeAt: at(5),
			Running: []Run{{Time: at(6), Instance: "n-2", Began: at(7), Status: "Running", Canceled: true}},
			Queued:  &Run{Time: at(8), Instance: "n-3", Cause: Triggered, Status: "Pending"},
			Backlog: []stretch{
				{After: at(9), To: at(10), Left: 1, Cause: WasMissed, Latest: true, AfterLocal: at(129), ToLocal: at(130)},
				{After: at(11), To: at(13), Left: 2, Cause: Backfilled, Again: true, Times: &Spec{Name: "n", Every: Duration(time.Minute)}},
			},
			Recent:  []Run{{Time: at(14), Instance: "n-1", Began: at(15), Ended: at(16), Status: "Failed", Failure: "no connection"}},
			Skipped: []SkippedTime{{at(17), 2, "too late"}},
			Started: 4, Counted: 3, Failed: 1, SkippedCount: 2, Ran: spans{{60, 120}}, KnownFrom: at(18),
			Answers: []answered{{at(19), Answer{Request: "r", Error: "refused", Exists: true, Instance: "n-3", Waits: true, Times: 2}}},
		},
		Commands: []Command{
			{Request: "1", Action: Create, Spec: &Spec{Name: "n", Target: Target{Entity: "@e@k", Operation: "add", Input: history.Payload{0xff}}}},
			{Request: "2", Action: Replace, Spec: &Spec{Name: "n", Target: Target{Template: `"{{.Name}}"`}}},
			{Request: "3", Action: Pause, Reason: "stocktaking"},
			{Request: "4", Action: Resume},
			{Request: "5", Action: Trigger},
			{Request: "6", Action: Backfill, From: at(1), To: at(2), Again: true, DryRun: true},
			{Request: "7", Action: Delete},
		},
		WakeUp: WakeUp{7, at(5)},
	}
	again := Run{Time: at(1), Instance: "n-1"}
	f.Level7.State = State{Spec: Spec{forRelease06: forRelease06{KeepsResult: true}}, Seed: "abc", Completed: again, Edition2: true}
	f.Level7.State.Completed.Cause = Reopened
	f.Level7.Commands = []Command{{Request: "8", Action: Reserve, Run: again, After: &again.Instance}, {Request: "9", Action: Unreserve, Run: again}}
	f.Level8.State = State{
		Spec: Spec{counting: counting{&origin{32400, true}}}, Declared: Declaration{"v2", Differs}, Releases: []string{"v1", "v2"},
		Answers: []answered{{at(1), Answer{Request: "10", Changed: true}}},
	}
	f.Level8.Commands = []Command{{Request: "10", Action: Declare, Release: "v1", Gone: []string{"v2"}}, {Request: "11", Action: Reset}}
	return f
}

func TestGolden(t *testing.T) {
	const golden = "testdata/golden.txt"
	got, err := json.MarshalIndent(exampleForms(), "", "  ")
	got = append(got, '\n')
	if err == nil && *rewrite {
		err = os.WriteFile(golden, got, 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
	want, err := os.ReadFile(golden)
	if err != nil || !bytes.Equal(got, want) {
		t.Fatalf("%v; the forms differ from %s:\n%s", err, golden, got)
	}
	var read forms
	if err := json.Unmarshal(want, &read); err != nil || !reflect.DeepEqual(read, exampleForms()) {
		t.Errorf("read %+v, %v", read, err)
	}
}

// This also finds a new field that the examples leave out.
func TestWireNames(t *testing.T) {
	wiretest.CheckNames(t, nil, map[string]any{"state": State{}, "command": Command{}, "wake-up": WakeUp{}})
}

// Every operation reads the state and writes it again. That must not change it.
func FuzzRoundTrip(f *testing.F) {
	seed, err := json.Marshal(exampleForms())
	if err != nil {
		f.Fatal(err)
	}
	f.Add(seed)
	f.Add([]byte(`{"State": {"spec": {"every": "90s", "target": {"input": [1, "<"]}}}}`))
	f.Fuzz(func(t *testing.T, data []byte) {
		var first, second forms
		if json.Unmarshal(data, &first) != nil {
			return
		}
		stored, err := json.Marshal(first)
		if err != nil {
			t.Skip(err) // package time reads offsets that it does not write, such as +24:00
		}
		if err := json.Unmarshal(stored, &second); err != nil {
			t.Fatalf("read %s: %v", stored, err)
		}
		if again, err := json.Marshal(second); err != nil || !bytes.Equal(again, stored) {
			t.Errorf("%s became %s, %v", stored, again, err)
		}
		if a, b := first.State.Spec.Target.Input, second.State.Spec.Target.Input; !bytes.Equal(a, b) {
			t.Errorf("the input %q became %q", a, b)
		}
	})
}
