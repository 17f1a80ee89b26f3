package executor

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
)

// A local activity gets the same information as others. Every result is an outcome, except
// that the node has no code for it.
func TestLocals(t *testing.T) {
	local := func(name string) reprise.Activity[reprise.None, string] {
		return reprise.NewActivity[reprise.None, string](name, reprise.Local())
	}
	r := reprise.NewRegistry()
	caller := reprise.NewOrchestrator[string, string]("caller")
	reprise.Bind(r, caller, func(o *reprise.Orchestration, name string) (string, error) {
		return local(name).Call(o, reprise.None{})
	})
	reprise.Bind(r, local("tells"), func(ctx context.Context, _ reprise.None) (string, error) {
		a := reprise.Attempt(ctx)
		return a.Key + " " + a.Fence.String(), nil
	})
	reprise.Bind(r, local("panics"), func(context.Context, reprise.None) (string, error) { panic("boom") })
	if err := r.Err(); err != nil {
		t.Fatal(err)
	}
	e := NewOrchestrators(r, quiet(Options{}))
	call := func(ctx context.Context, name string) (history.Episode, error) {
		i := newInstance("a", "caller")
		req := i.request(&history.ExecutionStarted{Name: i.name, ExecutionID: "e", Input: history.Payload(`"` + name + `"`)})
		req.Fence = history.Fence{Epoch: 7, N: 9}
		episode, err := e.Episode(ctx, req)
		if err != nil || !episode.Paused() {
			return episode, err
		}
		// An attempt that asks for its key goes on after a commit.
		i.recorded, i.episodes = append(req.Arrived, episode.Decided...), 1
		return e.Episode(ctx, i.request())
	}
	episode, err := call(t.Context(), "tells")
	if err != nil || string(episode.Completion().Result) != `"default/a/e/0 0000000000000007-0000000000000009"` {
		t.Errorf("tells: %+v, %v", episode.Completion(), err)
	}
	episode, err = call(t.Context(), "panics")
	if err != nil || episode.Completion().Failure == nil || !strings.HasPrefix(episode.Completion().Failure.Message, "panic: boom\ncheck by hand") {
		t.Errorf("panics: %+v, %v", episode.Completion().Failure, err)
	}
	if _, err := call(t.Context(), "elsewhere"); !errors.Is(err, contract.ErrUnbound) || !strings.Contains(err.Error(), `"elsewhere"`) {
		t.Errorf("elsewhere: %v", err)
	}
	var waits atomic.Bool
	ctx, cancel := context.WithCancel(t.Context())
	reprise.Bind(r, local("waits"), func(ctx context.Context, _ reprise.None) (string, error) {
		waits.Store(true)
		cancel()
		<-ctx.Done()
		return "", ctx.Err()
	})
	if _, err := call(ctx, "waits"); !errors.Is(err, context.Canceled) || !waits.Load() {
		t.Errorf("a leadership that ends: %v", err)
	}
}

func TestSlowLocalActivityIsNotBlamedOnTheOrchestrator(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := reprise.NewRegistry()
		slow := reprise.NewActivity[int, int]("slow", reprise.Local(), reprise.Timeout(25*time.Second))
		reprise.Bind(r, slow, func(context.Context, int) (int, error) {
			time.Sleep(15 * time.Second) // simulated work
			return 0, nil
		})
		reprise.Bind(r, reprise.NewOrchestrator[int, int]("caller"), func(o *reprise.Orchestration, n int) (int, error) { return slow.Call(o, n) })
		var logged strings.Builder
		e := NewOrchestrators(r, Options{Logger: slog.New(slog.NewTextHandler(&logged, nil))})
		newInstance("a", "caller").start(t, e)
		if err := e.Close(t.Context()); err != nil { // the code has paused behind the slow activity
			t.Fatal(err)
		}
		synctest.Wait()
		if log := logged.String(); strings.Contains(log, "does not yield") || !strings.Contains(log, "activity=slow") {
			t.Errorf("log: %.200s", log)
		}
	})
}
