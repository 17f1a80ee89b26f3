package reprisetest

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api/historyfile"
	"github.com/reprise-run/reprise/engine"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/replay"
)

// Replay fails the test if the code of the registry does not fit a recorded history. The path names a file of
// "reprise history ID --export FILE", or a folder: then all files *.json below it are replayed. No activity
// runs, so none needs to be bound.
func Replay(t testing.TB, registry *reprise.Registry, path string) {
	t.Helper()
	files, err := historyFiles(path)
	if err != nil {
		t.Errorf("reprisetest: %v", err)
	}
	for _, file := range files {
		if err := play(t.Context(), registry, file, (*replay.Player).Replay); err != nil {
			t.Errorf("reprisetest: replay %s: %v", file, err)
		}
	}
}

// Reproduce is [Replay] for one file, but it also fails the test while the code fails at the point where the
// instance has failed. The test passes when the code gets past that point with the recorded results.
// "reprise repro ID" writes such a test.
//
// If an activity has failed, the test prints its input. A history has only finished turns, so the test cannot
// reproduce code that never returned; the log of the node has its stack.
func Reproduce(t testing.TB, registry *reprise.Registry, file string) {
	t.Helper()
	if err := play(t.Context(), registry, file, reproduce); err != nil {
		t.Errorf("reprisetest: reproduce %s: %v", file, err)
	}
}

func historyFiles(path string) (files []string, err error) {
	if info, err := os.Stat(path); err != nil || !info.IsDir() {
		return []string{path}, nil // reading it tells the error
	}
	err = fs.WalkDir(os.DirFS(path), ".", func(name string, entry fs.DirEntry, err error) error {
		if err == nil && !entry.IsDir() && filepath.Ext(name) == ".json" {
			files = append(files, filepath.Join(path, name))
		}
		return err
	})
	if err == nil && len(files) == 0 {
		err = fmt.Errorf("%s has no files *.json; write some with \"reprise history ID --export FILE\"", path)
	}
	return files, err
}

// play reads a file, and gives its events to a player.
func play(ctx context.Context, registry *reprise.Registry, file string, how func(*replay.Player, context.Context, []history.Event) error) error {
	data, err := os.ReadFile(file)
	if err := errors.Join(err, registry.Err()); err != nil {
		return err
	}
	of, events, err := historyfile.Parse(data)
	if err != nil {
		return err
	}
	started := replay.Started(events)
	if started == nil {
		return errors.New("the history lacks the event ExecutionStarted")
	}
	id := engine.Identity{Hub: of.TaskHub, Instance: of.Instance, Execution: started.ExecutionID}
	p, err := replay.NewPlayer(registry, id, started.Name, started.Version)
	if err != nil {
		return err
	}
	return errors.Join(how(p, ctx, events), p.Close(ctx))
}

// reproduce returns an error if the code does not fit the events, or fails in their last episode again.
func reproduce(p *replay.Player, ctx context.Context, events []history.Event) error {
	last := len(events) - 1
	recorded, ended := events[last].Body.(*history.ExecutionCompleted)
	if !ended || recorded.Status != history.Failed {
		return p.Replay(ctx, events)
	}
	if failedByCluster(events[last], recorded.Failure) {
		return fmt.Errorf("the cluster has failed the instance, so a replay cannot show whether that is repaired: %s", describeFailure(recorded.Failure, events))
	}
	for last > 0 && events[last].Body.Kind() != history.KindOrchestratorStarted {
		last--
	}
	if err := p.Replay(ctx, events[:last]); err != nil {
		return fmt.Errorf("the code leaves the recorded path before its end: %w\nif that is your repair, this history has no more results for it; delete the test", err)
	}
	now, err := p.Redo(ctx, events[last:])
	if err != nil || now == nil || now.Status != history.Failed {
		return err
	}
	return fmt.Errorf("the orchestration fails: %s", describeFailure(now.Failure, events))
}

// failedByCluster reports whether an orchestration has failed because of a limit, not by a decision of its code.
func failedByCluster(end history.Event, f *history.Failure) bool {
	return end.ID == history.NoID || f != nil && (f.Type == history.FailureTooLarge || f.Type == history.FailureFlooded || f.Type == history.FailureStreamFull && f.Activity == nil)
}

// describeFailure returns a failure with its stacks, and with the inputs of the activities that have failed.
func describeFailure(failure *history.Failure, events []history.Event) string {
	lines := []string{fmt.Sprint(reprise.ErrorOf(reprise.JSON, failure))}
	for f := range failure.All() {
		if a := f.Activity; a != nil {
			lines = append(lines, fmt.Sprintf("this is the recorded failure of activity %q in %s; the test does not run activities", a.Name, a.Instance))
			for _, e := range events {
				if task, ok := e.Body.(*history.TaskScheduled); ok && e.ID == a.TaskID && hasFailed(events, a) {
					lines = append(lines, "its input was "+history.Shorten(string(task.Input), 4096))
				}
			}
		}
		if f.Stack != "" {
			lines = append(lines, strings.TrimSpace(f.Stack))
		}
	}
	return strings.Join(lines, "\n")
}

// hasFailed reports whether an activity has failed in this history, and not in that of a child.
func hasFailed(events []history.Event, a *history.FailedActivity) bool {
	return slices.ContainsFunc(events, func(e history.Event) bool {
		failed, ok := e.Body.(*history.TaskFailed)
		return ok && failed.Failure != nil && failed.Failure.Activity != nil && *failed.Failure.Activity == *a
	})
}
