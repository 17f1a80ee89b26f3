package patches_test

import (
	"bytes"
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"log"
	"math"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise/api/historyfile"
	"github.com/reprise-run/reprise/engine"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/patches"
	"github.com/reprise-run/reprise/internal/testing/oldrules"
)

var record = flag.Bool("record", false, "write the histories that testdata lacks; a stored one never changes")

func TestMain(m *testing.M) {
	if flag.Parse(); *record {
		for name, s := range scenes {
			if err := errors.Join(s.store(name, true), s.store(name, false)); err != nil {
				log.Fatalf("record %s: %v", name, err)
			}
		}
	}
	m.Run()
}

func shortName(name string) string {
	return strings.TrimRight(strings.TrimPrefix(name, "reprise."), ":- ")
}

func fileOf(name string, with bool) string {
	if with {
		return "testdata/" + shortName(name) + ".json"
	}
	return "testdata/" + shortName(name) + ".without.json"
}

// store writes a history if it is missing.
func (s scene) store(name string, with bool) error {
	if _, err := os.Stat(fileOf(name, with)); !errors.Is(err, fs.ErrNotExist) {
		return err
	} else if s.marker && !with {
		return nil
	}
	row := patches.Table[name]
	if !with {
		patches.Table[name] = patches.Row{Level: math.MaxInt}
		defer func() { patches.Table[name] = row }()
	}
	if row.Edition > 0 { // only the old rules record it
		s.recordedWith = append(s.recordedWith, oldrules.Option())
	}
	events, err := s.run()
	if err != nil {
		return err
	}
	var file bytes.Buffer
	err = historyfile.Write(&file, historyfile.Origin{TaskHub: "default", Instance: "i"}, func(yield func(history.Event, error) bool) {
		for _, e := range events {
			if len(history.PayloadOf(e.Body)) > 1<<20 { // a replay does not compare inputs
				e = e.WithoutPayload()
			}
			if !yield(e, nil) {
				return
			}
		}
	})
	if err != nil {
		return err
	}
	return os.WriteFile(fileOf(name, with), file.Bytes(), 0o644)
}

// run runs a scene to its end. It gives the oldest open decision its outcome, and fires a timer only if there is no other.
func (s scene) run() (all []history.Event, _ error) {
	code, err := s.registry(s.recordedWith...).OrchestratorOf(program.Name(), "")
	if err != nil {
		return nil, err
	}
	x := engine.New(code, engine.Identity{Hub: "default", Instance: "i", Execution: "00ff"})
	x.SetFormatLevel(history.NewestLevel)
	x.RefuseStart(s.refusal)
	x.SetOverrun(s.overrun)
	x.LetFail(true)
	x.SetLocalRunner(func(task engine.LocalTask) (history.Payload, *history.Failure, error) {
		if task.Attempt == 1 {
			return nil, s.localFailure, nil
		}
		return nil, nil, nil
	})
	now := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	next := append([]history.Body{&history.ExecutionStarted{Name: program.Name(), ExecutionID: "00ff", Input: s.input}}, s.messages...)
	var outcomes []history.Body
	var timers []*history.TimerFired
	for {
		var arrived []history.Event
		for _, b := range append([]history.Body{history.OrchestratorStarted{}}, next...) {
			arrived = append(arrived, history.Event{ID: history.NoID, Time: now, Body: b})
		}
		if len(all) == 0 && !s.seed.IsZero() {
			arrived[1].Extra = s.seed.Extra()
		}
		if last := &arrived[len(arrived)-1]; len(s.outsideResults) > 0 && last.Body.Kind() == history.KindTaskCompleted {
			last.Body.(*history.TaskCompleted).Result, s.outsideResults = s.outsideResults[0], s.outsideResults[1:]
			last.Extra = history.Note{FromOutside: true}.Extra()
		}
		episode, err := x.Run(arrived)
		if all = slices.Concat(all, arrived, episode.Decided); err != nil || x.Ended() {
			return all, err
		}
		for _, e := range episode.Decided {
			switch b := e.Body.(type) {
			case *history.TimerCreated:
				timers = append(timers, &history.TimerFired{TimerID: e.ID, FireAt: b.FireAt})
			case *history.TimerCanceled:
				timers = slices.DeleteFunc(timers, func(t *history.TimerFired) bool { return t.TimerID == b.TimerID })
			default:
				outcomes = append(outcomes, s.outcomeOf(e)...)
			}
		}
		slices.SortStableFunc(timers, func(a, b *history.TimerFired) int { return a.FireAt.Compare(b.FireAt) })
		switch {
		case episode.Paused():
			next = nil
		case len(outcomes) > 0:
			next, outcomes = []history.Body{outcomes[0]}, outcomes[1:]
		case len(timers) > 0:
			next, now, timers = []history.Body{timers[0]}, timers[0].FireAt, timers[1:]
		default:
			return nil, fmt.Errorf("the program waits for ever after %s", history.Describe(all[len(all)-1]))
		}
	}
}

// outcomeOf returns the outcome of a decision, if it gets one.
func (s *scene) outcomeOf(e history.Event) []history.Body {
	var success, failure history.Body
	first := append(slices.Clip(s.failures), nil)[0]
	switch e.Body.(type) {
	case *history.TaskScheduled:
		success, failure = &history.TaskCompleted{TaskID: e.ID, Result: s.result}, &history.TaskFailed{TaskID: e.ID, Failure: first}
	case *history.EntityOperationCalled:
		success, failure = &history.EntityOperationCompleted{TaskID: e.ID}, &history.EntityOperationFailed{TaskID: e.ID, Failure: first}
	case *history.EntityLockRequested:
		return []history.Body{&history.EntityLockGranted{TaskID: e.ID}}
	default:
		return nil
	}
	if s.failures = s.failures[min(len(s.failures), 1):]; first == nil {
		return []history.Body{success}
	}
	return []history.Body{failure}
}
