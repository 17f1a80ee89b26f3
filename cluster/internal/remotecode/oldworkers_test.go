package remotecode

import (
	"errors"
	"testing"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/patches"
	"github.com/reprise-run/reprise/internal/reason"
	"github.com/reprise-run/reprise/partition/leader"
)

func TestOldWorkerGetsNoHistoryWithAGrace(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.join("old", "1", bindJoins(), -1)
		w.list("default")[0].Go.Release = "0.4"
		in := w.start("i")
		in.spells("a", "a")
		in.rows[0] = append(in.rows[0], history.Event{Body: &history.TimerCreated{Step: &history.AwaitedStep{Name: "charge"}}})
		if _, _, err := in.run(letters("b")...); !errors.Is(err, leader.ErrNoLocal) {
			t.Errorf("got %v, want an error that parks the instance", err)
		}
		w.join("new", "2", bindJoins(), -1)
		if _, _, err := in.run(letters("b")...); !unfit(err) { // its code starts no timer
			t.Errorf("got %v, want the answer of the newer worker", err)
		}
	})
}

func TestOldWorkerGetsNoEventWithTags(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.join("old", "1", bindJoins(), -1)
		w.list("default")[0].Go.Release = "0.4"
		in := w.start("i")
		in.spells("a", "a")
		tagged := letters("b")
		tagged[0].(*history.EventRaised).Tags = map[string]string{"tenant": "acme"}
		if _, _, err := in.run(tagged...); !errors.Is(err, leader.ErrNoLocal) {
			t.Errorf("got %v, want an error that parks the instance", err)
		}
		w.join("new", "2", bindJoins(), -1)
		if _, _, err := in.run(tagged...); err != nil {
			t.Error(err)
		}
	})
}

func TestOldWorkersGetNoFormOfLevel7(t *testing.T) {
	for _, release := range []string{"0.4", "0.5"} {
		for _, form := range []history.Body{history.EditionRecord(2), &history.TaskCancelRequested{}, &history.PatchApplied{Patch: patches.UndoRefusesSteps}} {
			inWorld(t, func(t *testing.T, w *world) {
				w.join("old", "1", bindJoins(), -1)
				w.list("default")[0].Go.Release = release
				in := w.start("i")
				in.spells("a", "a")
				in.rows[0] = append(in.rows[0], history.Event{Body: form})
				if _, _, err := in.run(letters("b")...); !errors.Is(err, errOldWorker) {
					t.Errorf("release %s and %+v: %v, want %v", release, form, err, errOldWorker)
				}
			})
		}
	}
	known := []history.Event{{Body: &history.TimerCreated{Step: &history.AwaitedStep{}}}, {Body: &history.PatchApplied{Patch: patches.UndoesByAttempts}}}
	if cannotRead(&history.Worker{Go: &history.GoWorker{Release: "0.5"}}, known) {
		t.Error("release 0.5 does not get its own forms")
	}
}

func TestOldWorkerGetsNoGuardedEpisode(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.join("old", "1", bindJoins(), -1)
		w.list("default")[0].Go.Release = "0.5"
		in := w.start("i")
		in.spells("a", "a")
		in.guarded = true
		if _, _, err := in.run(letters("b")...); !errors.Is(err, leader.ErrNoLocal) || reason.Of(err).Code != reason.OldWorker {
			t.Errorf("got %v, want an error that parks the instance", err)
		}
		w.join("new", "2", bindJoins(), -1)
		in.spells("b", "ab")
	})
}
