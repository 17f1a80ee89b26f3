package partition

import (
	"slices"
	"strings"
	"testing"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition/internal/rows"
)

func charge(id int32, input string) history.Event {
	return history.Event{ID: id, Body: &history.TaskScheduled{Name: "charge", Input: history.Payload(input)}}
}

var opensGate = RewindOptions{Guard: new(history.Guard).With(history.Decision{Choice: history.RunAgain, Step: "gate"})}

// rewoundCharges returns an instance that has charged each input, has failed, and was rewound. The result of a charge
// is its input and its place.
func rewoundCharges(t *testing.T, inputs ...string) (*mapStore, *Record) {
	t.Helper()
	s, r := newMapStore(), NewRecord(&history.ExecutionStarted{Name: "order", ExecutionID: "x1"}, at(0))
	r.Listing = ToBeListed
	failure := &history.Failure{Message: "broken"}
	var charges []history.Event
	var results []*InboxMessage
	for i, input := range inputs {
		charges = append(charges, charge(int32(i+1), input))
		results = append(results, &InboxMessage{Event: event(&history.TaskCompleted{TaskID: int32(i + 1), Result: history.Payload(input + string(rune('1'+i)))})})
	}
	end := history.Event{ID: int32(len(inputs) + 1), Body: &history.ExecutionCompleted{Status: history.Failed, Failure: failure}}
	apply(t, s, r, Turn{Began: at(0), Episode: history.Episode{Decided: []history.Event{{Body: &history.TaskScheduled{Name: "gate", Retry: policy}}}}})
	apply(t, s, r, Turn{Began: at(1), Messages: []*InboxMessage{{Event: event(&history.TaskFailed{Failure: failure})}}, Episode: history.Episode{Decided: charges}})
	apply(t, s, r, Turn{Began: at(2), Messages: results, Episode: history.Episode{Decided: []history.Event{end}}})
	if _, err := Rewind(s, anAddress, r, opensGate, at(3)); err != nil {
		t.Fatal(err)
	}
	return s, r
}

// wantResults checks which results an episode gets at once.
func wantResults(t *testing.T, s Store, r *Record, ep history.Episode, want string) {
	t.Helper()
	held := r.HeldBack()
	fx, err := ApplyTurn(s, anAddress, r, Turn{Began: at(4), Episode: ep})
	var got []string
	for _, m := range fx.Returned {
		got = append(got, string(history.PayloadOf(m.Event.Body)))
	}
	if err != nil || strings.Join(got, " ") != want || len(got)+len(fx.Tasks)+int(r.HeldBack()-held) != len(ep.Decided) {
		t.Errorf("results %q and %d activities, %v; want %s", got, len(fx.Tasks), err, want)
	}
}

// A worker cannot compare values, so bytes decide. Of equal decisions, that with the same ID comes first.
func TestKeptDecisionsAreFoundByBytes(t *testing.T) {
	s, r := rewoundCharges(t, "a", "b", "a", "c", "a")
	wantResults(t, s, r, history.Episode{Decided: []history.Event{
		charge(1, "c"), charge(2, "new"), charge(3, "a"), charge(4, "a"), charge(6, "b"), charge(7, "a"), charge(8, "a"),
	}}, "c4 a3 a1 b2 a5")
}

// The code asks for a step again, and cancels it before it has the kept result. The next rewind must still have that.
func TestKeptResultOutlastsItsCancellation(t *testing.T) {
	s, r := rewoundCharges(t, "a")
	failure := &history.Failure{Message: "broken"}
	apply(t, s, r, Turn{Began: at(4), Messages: []*InboxMessage{{Event: event(&history.TaskFailed{Failure: failure})}}, Episode: history.Episode{Decided: []history.Event{
		charge(1, "a"), {ID: 2, Body: &history.TaskCanceled{TaskID: 1}}, {ID: 3, Body: &history.ExecutionCompleted{Status: history.Failed, Failure: failure}},
	}}})
	if _, err := Rewind(s, anAddress, r, opensGate, at(4)); err != nil {
		t.Fatal(err)
	}
	wantResults(t, s, r, history.Episode{Decided: []history.Event{charge(1, "a")}}, "a1")
}

func TestExecutorNamesKeptDecisions(t *testing.T) {
	s, r := rewoundCharges(t, "a", "b")
	all, err := ReadKept(s, anAddress, nil)
	b := slices.IndexFunc(all, func(d history.KeptDecision) bool { return string(d.Input) == "b" && d.Done })
	if err != nil || len(all) != 2 || b < 0 {
		t.Fatalf("%+v, %v", all, err)
	}
	wantResults(t, s, r, history.Episode{
		Decided: []history.Event{charge(1, "b with another nonce")}, Compared: true, Repeats: []history.Repeat{{ID: 1, Ref: all[b].Ref}},
	}, "b2")
}

// Release 0.3 has kept only a hash of the input. An executor cannot compare that.
func TestKeptDecisionWithoutInput(t *testing.T) {
	s, r := rewoundCharges(t, "a")
	outcome := history.EncodeEvents([]history.Event{event(&history.TaskCompleted{TaskID: 7, Result: history.Payload("old")})})
	if err := keep(s, r, keptKey(rows.KeptPrefix(anAddress, 0xac718f9dccd26a7f), 7), kept{Outcome: outcome}, rows.UnsplitBytes); err != nil {
		t.Fatal(err)
	}
	wantResults(t, s, r, history.Episode{Decided: []history.Event{charge(1, "b")}, Compared: true}, "old")
}

func TestCustomStatusIsStoredWithoutAHash(t *testing.T) {
	s, r := newMapStore(), NewRecord(&history.ExecutionStarted{Name: "order", ExecutionID: "x1"}, at(0))
	marks := map[uint64]bool{}
	for _, status := range []string{"paid", "sent", "sent"} {
		apply(t, s, r, Turn{Began: at(0), Episode: history.Episode{CustomStatus: history.Payload(status)}})
		if got, err := ReadCustomStatus(s, anAddress); err != nil || string(got) != status {
			t.Errorf("the status is %q, %v; want %q", got, err, status)
		}
		marks[r.CustomStatus] = true
	}
	if len(marks) != 1 {
		t.Errorf("the record tells the values apart: %v", marks)
	}
}

// Kept inputs are written ahead, so that the entry of the rewind stays small.
func TestManyKeptInputsFitIntoAnEntry(t *testing.T) {
	s, r := rewoundCharges(t, slices.Repeat([]string{strings.Repeat("x", 600)}, 10_000)...)
	inline := 0
	for key, value := range s.rows {
		if TableOf([]byte(key)) == TableKept && firstPiece([]byte(key)) {
			inline += len(value)
		}
	}
	if r.Kept != 10_000+r.HeldBack() || inline > 2*littleCarried {
		t.Errorf("%d rows with %d bytes in the entry", r.Kept, inline)
	}
}

func TestRewindKeepsNoLimitThatHasFired(t *testing.T) {
	timer := func(name string, fireAt float64) history.Episode {
		return history.Episode{Decided: []history.Event{{ID: 1, Body: &history.TimerCreated{FireAt: at(fireAt)}, Extra: history.Note{Timer: name}.Extra()}}}
	}
	for _, c := range []struct {
		before, after string
		kept          int
	}{
		{"approval", "approval", 1},
		{history.CleanupLimitTimer, "approval", 0},
		{"approval", history.CleanupLimitTimer, 0},
		{history.FinishLimitTimer, history.FinishLimitTimer, 0},
		{history.SectionGraceTimer, history.SectionGraceTimer, 0},
	} {
		s, r := newMapStore(), NewRecord(&history.ExecutionStarted{Name: "order", ExecutionID: "x1"}, at(0))
		r.Listing = ToBeListed
		failure := &history.Failure{Message: "broken"}
		end := history.Event{ID: 2, Body: &history.ExecutionCompleted{Status: history.Failed, Failure: failure}}
		apply(t, s, r, Turn{Began: at(0), Episode: history.Episode{Decided: []history.Event{charge(0, "a")}}})
		apply(t, s, r, Turn{Began: at(1), Messages: []*InboxMessage{{Event: event(&history.TaskFailed{Failure: failure})}}, Episode: timer(c.before, 2)})
		apply(t, s, r, Turn{Began: at(2), Messages: []*InboxMessage{{Event: event(&history.TimerFired{TimerID: 1})}}, Episode: history.Episode{Decided: []history.Event{end}}})
		if _, err := Rewind(s, anAddress, r, RewindOptions{}, at(3)); err != nil {
			t.Fatal(err)
		}
		if fx, err := ApplyTurn(s, anAddress, r, Turn{Began: at(4), Episode: timer(c.after, 5)}); err != nil || len(fx.Returned) != c.kept {
			t.Errorf("%+v: %d timers fire at once, %v", c, len(fx.Returned), err)
		}
	}
}
