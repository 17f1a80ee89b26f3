package authoring_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/engine"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/replay"
	"github.com/reprise-run/reprise/internal/testing/oldrules"
	"github.com/reprise-run/reprise/oldruns"
)

// rulesOf returns the options for a case of a table. Those named "old rules: …" say what stored histories still do.
func rulesOf(name string) []reprise.RegistryOption {
	if strings.HasPrefix(name, "old rules: ") {
		return []reprise.RegistryOption{oldrules.Option()}
	}
	return nil
}

// storedTurn returns a first turn without decisions, as release 0.4 wrote it. It has no record of rules, patches or notes.
func storedTurn(arrived ...history.Body) []history.Event {
	events := []history.Event{{ID: history.NoID, Time: began, Body: history.OrchestratorStarted{}}}
	for _, b := range arrived {
		events = append(events, history.Event{ID: history.NoID, Time: began, Body: b})
	}
	return events
}

// tellsRules binds code that says whether it has the old rules. It panics if its event is 0.
func tellsRules(opts ...reprise.RegistryOption) *reprise.Registry {
	r := reprise.NewRegistry(opts...)
	reprise.Bind(r, reprise.NewOrchestrator[struct{ Known int }, bool]("test"), func(o *reprise.Orchestration, _ struct{ Known int }) (bool, error) {
		n, err := number.Await(o)
		return 1/n > 0 && oldruns.HasOldRules(o), err
	})
	return r
}

func TestRunKeepsItsRulesAndHasAllProtections(t *testing.T) {
	r := tellsRules()
	for old, past := range map[bool][]history.Event{true: storedTurn(startOfTest), false: begin(t, r, nil)} {
		all, err := advance(r, past, numberIs("1"))
		if got := history.PayloadOf(all[len(all)-1].Body); err != nil || string(got) != fmt.Sprint(old) {
			t.Errorf("old rules: %s, %v; want %t", got, err, old)
		}
		if _, err = advance(r, past, numberIs("0")); !errors.As(err, new(*engine.ParkedPanic)) {
			t.Errorf("old rules: %t; a panic gives %v", old, err)
		}
		past[1].Body = &history.ExecutionStarted{Name: "test", Input: history.Payload(`{"Unknown":1}`)}
		if _, err = advance(r, past, numberIs("1")); !strings.Contains(fmt.Sprint(err), "would drop") {
			t.Errorf("old rules: %t; an unknown field gives %v", old, err)
		}
	}
}

func TestRulesOfANewerReleasePark(t *testing.T) {
	past := begin(t, tellsRules(), nil)
	past[2].Body = history.EditionRecord(99)
	_, err := advance(tellsRules(), past)
	if _, parks := errors.AsType[*history.NondeterminismError](err); !parks || !strings.Contains(err.Error(), "needs a newer release") {
		t.Errorf("got %v", err)
	}
}

func TestRedoneFirstTurnKeepsTheOldRules(t *testing.T) {
	past, err := advance(tellsRules(oldrules.Option()), nil, startOfTest, numberIs("1"))
	p, errPlayer := replay.NewPlayer(tellsRules(), engine.Identity{}, "test", "")
	if err := errors.Join(err, errPlayer); err != nil {
		t.Fatal(err)
	}
	if end, err := p.Redo(t.Context(), past); err != nil || end == nil || string(end.Result) != "true" {
		t.Errorf("it ends with %+v, %v", end, err)
	}
}

func TestClockReadIsNotedOnlyWhileRelease06MayRewindWithoutAGuard(t *testing.T) {
	code := func(o *reprise.Orchestration, _ int) (any, error) { return double.Call(o, o.Now().Day()) }
	for _, c := range []struct {
		rules string
		level int
		noted bool
	}{{"old rules: ", history.NewestLevel - 1, true}, {"old rules: ", history.NewestLevel, false}, {"", history.NewestLevel - 1, false}} {
		past, err := advanceWith(func(x *engine.Execution) { x.SetFormatLevel(c.level) }, with(code, rulesOf(c.rules)...)(), nil, &history.ExecutionStarted{Name: "test", Input: history.Payload("1")})
		note, errNote := past[len(past)-1].Note()
		if err := errors.Join(err, errNote); err != nil || (note.ClockRead != 0) != c.noted {
			t.Errorf("%+v: the note is %+v, %v", c, note, err)
		}
	}
}
