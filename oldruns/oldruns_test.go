package oldruns_test

import (
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/reprise-run/reprise/api/historyfile"
	"github.com/reprise-run/reprise/engine"
	"github.com/reprise-run/reprise/history"
)

// rules name the options with which release 0.6 has run each program: none, and its newest edition.
var rules = []string{"old", "new"}

// A run may be open after any of its turns. From there, it must go on as it would have in release 0.6.
func TestStoredRunsGoOnUnchanged(t *testing.T) {
	for name := range programs {
		for _, rules := range rules {
			t.Run(name+"/"+rules, func(t *testing.T) {
				turns := storedTurns(t, name, rules)
				for next := range turns {
					got, want := describe(continueRun(t, name, turns, next, history.NewestLevel-1)), describe(turns[next])
					if !slices.Equal(got, want) {
						t.Errorf("turn %d decides\n%q, and in release 0.6\n%q", next, got, want)
					}
				}
			})
		}
	}
}

func TestSelectReportsOnlyNewCancellations(t *testing.T) {
	for _, rules := range rules {
		t.Run(rules, func(t *testing.T) {
			turns := storedTurns(t, "select-canceled", rules)
			for next, want := range map[int]string{1: `"rejected"`, len(turns) - 1: `"paid"`} {
				episode := history.Episode{Decided: continueRun(t, "select-canceled", turns, next, history.NewestLevel)}
				if end := episode.Completion(); end == nil || string(end.Result) != want {
					t.Errorf("turn %d decides %q; want the result %s", next, describe(episode.Decided), want)
				}
			}
		})
	}
}

func storedTurns(t *testing.T, name, rules string) (turns [][]history.Event) {
	data, err := os.ReadFile(fmt.Sprintf("testdata/%s.%s.json", name, rules))
	if err != nil {
		t.Fatal(err)
	}
	_, events, err := historyfile.Parse(data)
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range events {
		if e.Body.Kind() == history.KindOrchestratorStarted {
			turns = append(turns, nil)
		}
		turns[len(turns)-1] = append(turns[len(turns)-1], e)
	}
	return turns
}

// continueRun replays the turns before next, and returns what the ported program decides in that one.
func continueRun(t *testing.T, name string, turns [][]history.Event, next, level int) []history.Event {
	code, err := registryOf(name).OrchestratorOf(program.Name(), "")
	if err != nil {
		t.Fatal(err)
	}
	x := engine.New(code, engine.Identity{Hub: history.DefaultTaskHub, Instance: "run", Execution: turns[0][1].Body.(*history.ExecutionStarted).ExecutionID})
	defer func() {
		var closing sync.WaitGroup // Close may end its goroutine
		closing.Go(x.Close)
		closing.Wait()
	}()
	x.SetFormatLevel(level)
	x.SetLocalRunner(func(task engine.LocalTask) (history.Payload, *history.Failure, error) {
		if task.Uncommitted {
			return nil, nil, engine.ErrCommitFirst
		}
		key, err := json.Marshal(fmt.Sprintf("%s/run/%s", history.DefaultTaskHub, task.Key))
		return key, nil, err
	})
	if err := x.Replay(slices.Concat(turns[:next]...)); err != nil {
		t.Fatalf("replay %d turns: %v", next, err)
	}
	x.KeepEditionOf(turns[0])
	episode, err := x.Run(slices.DeleteFunc(slices.Clone(turns[next]), isDecision))
	if err != nil {
		t.Fatalf("turn %d: %v", next, err)
	}
	return episode.Decided
}

func isDecision(e history.Event) bool { return e.ID != history.NoID }

// describe returns the decisions with their inputs and results. The results of local activities are their keys.
func describe(events []history.Event) (decisions []string) {
	for _, e := range events {
		if isDecision(e) {
			decisions = append(decisions, strings.TrimSpace(fmt.Sprintf("%d %v %s %s", e.ID, e.Body.Kind(), history.StepOf(e.Body), history.PayloadOf(e.Body))))
		}
	}
	return decisions
}
