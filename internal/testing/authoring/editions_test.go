package authoring_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/engine"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/reason"
	"github.com/reprise-run/reprise/internal/replay"
)

var editionTeller = reprise.NewOrchestrator[struct{ Known int }, int]("test")

// tellsEdition binds code that returns its edition, divided by the next event.
func tellsEdition(ofRegistry int, d reprise.Orchestrator[struct{ Known int }, int]) *reprise.Registry {
	r := reprise.NewRegistry(reprise.Edition(ofRegistry))
	reprise.Bind(r, d, func(o *reprise.Orchestration, _ struct{ Known int }) (int, error) {
		n, err := number.Await(o)
		return o.Edition() / n, err
	})
	return r
}

func TestRunKeepsItsEdition(t *testing.T) {
	programs := [][]*reprise.Registry{ // by edition
		{tellsEdition(0, editionTeller), tellsEdition(0, editionTeller.Edition(0))},
		{tellsEdition(1, editionTeller), tellsEdition(0, editionTeller.Edition(1)), tellsEdition(2, editionTeller.Edition(1))},
		{tellsEdition(2, editionTeller), tellsEdition(0, editionTeller.Edition(2))},
	}
	for first, wants := range [][]int{{0, 1, 1}, {0, 1, 1}, {2, 2, 2}} {
		for _, before := range programs[first] {
			for then, want := range wants {
				for _, after := range programs[then] {
					t.Run(fmt.Sprint(first, " to ", then), func(t *testing.T) { checkEditionAfter(t, before, after, want) })
				}
			}
		}
	}
}

func checkEditionAfter(t *testing.T, before, after *reprise.Registry, want int) {
	past := begin(t, before, history.EditionLevel, nil)
	all, err := advance(after, history.EditionLevel, past, numberIs("1"))
	if got := history.PayloadOf(all[len(all)-1].Body); err != nil || string(got) != fmt.Sprint(want) {
		t.Errorf("edition %s, %v; want %d", got, err, want)
	}
	_, err = advance(after, history.EditionLevel, past, numberIs("0"))
	if _, parks := errors.AsType[*engine.ParkedPanic](err); parks != (want > 0) {
		t.Errorf("a panic in edition %d: %v", want, err)
	}
	past[1].Body = &history.ExecutionStarted{Name: "test", Input: history.Payload(`{"Unknown":1}`)}
	if _, err = advance(after, history.EditionLevel, past, numberIs("1")); strings.Contains(fmt.Sprint(err), "would drop") != (want > 0) {
		t.Errorf("an unknown field in edition %d: %v", want, err)
	}
}

func TestEditionsThatCannotRun(t *testing.T) {
	for i, r := range []*reprise.Registry{
		tellsEdition(3, editionTeller), tellsEdition(-1, editionTeller), tellsEdition(2, editionTeller.Edition(3)), tellsEdition(1, editionTeller.Edition(0)),
	} {
		if r.Err() == nil {
			t.Errorf("registry %d has no error", i)
		}
	}
	r := tellsEdition(2, editionTeller)
	for _, level := range []int{0, history.EditionLevel - 1} {
		if _, err := advance(r, level, nil, startOfTest); reason.Of(err) != reason.NeedsUpgrade.With("2") {
			t.Errorf("at level %d: %v", level, err)
		}
	}
	past := begin(t, r, history.EditionLevel, nil)
	past[2].Body = history.EditionRecord(3)
	_, err := advance(r, history.EditionLevel, past)
	if _, parks := errors.AsType[*history.NondeterminismError](err); !parks || !strings.Contains(err.Error(), "edition 3, which needs a newer release") {
		t.Errorf("an unknown edition: %v", err)
	}
}

func TestRedoneFirstTurnKeepsItsEdition(t *testing.T) {
	for recorded, ofCode := range map[int]int{1: 2, 2: 0} {
		past, err := advance(tellsEdition(recorded, editionTeller), history.EditionLevel, nil, startOfTest, numberIs("1"))
		p, errPlayer := replay.NewPlayer(tellsEdition(ofCode, editionTeller), engine.Identity{}, "test", "")
		if err := errors.Join(err, errPlayer); err != nil {
			t.Fatal(err)
		}
		if end, err := p.Redo(t.Context(), past); err != nil || end == nil || string(end.Result) != fmt.Sprint(recorded) {
			t.Errorf("edition %d ends with %+v, %v", recorded, end, err)
		}
	}
}
