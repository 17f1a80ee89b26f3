package replay

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/engine"
	"github.com/reprise-run/reprise/history"
)

// Source reads a cluster. It must be safe for concurrent use.
type Source interface {
	// List yields the orchestrations that fit a filter.
	List(ctx context.Context, f history.Filter) iter.Seq2[Instance, error]
	// History yields the events of an execution; of the present one if the instance names none. The error is
	// [ErrGone] if it does not exist, or if another one replaces it meanwhile.
	History(ctx context.Context, in Instance) iter.Seq2[history.Event, error]
}

// ErrGone is an error of a [Source].
var ErrGone = errors.New("the execution no longer exists")

// Instance is an orchestration that a [Source] lists.
type Instance struct {
	engine.Identity
	Name, Version string
	Causes        []history.Cause
	// OnWorker is set if workers run it. No Go program ever gets it, so [Check] leaves it out.
	OnWorker bool
}

// Open returns the filter for the orchestrations of a name that have not ended. An empty name is any.
func Open(name string) history.Filter {
	return history.Filter{Name: name, Status: []history.Status{history.Pending, history.Running, history.Suspended}}
}

const (
	// maxReplays is how many histories are replayed at a time. Each has one page in memory.
	maxReplays = 16
	// maxReads is how often a history is read whose instance keeps continuing as new.
	maxReads = 3
)

// Check replays all open instances of the named orchestrators. An error means that it could not read all of
// them. With a [ScheduleSource], it also checks the versions that schedules name.
func Check(ctx context.Context, source Source, registry *reprise.Registry, names ...string) (Report, error) {
	c := &check{source: WithSchedules(source), registry: registry}
	for _, name := range names {
		// Stuck code ends only the check of its name: each further instance might leak a goroutine.
		if err := c.checkName(ctx, name); err != nil && !errors.Is(err, ErrStuck) {
			return Report{}, fmt.Errorf("check the open instances of %q: %w", name, err)
		}
	}
	c.report.sort()
	return c.report, nil
}

// check is a call of [Check].
type check struct {
	source   Source
	registry *reprise.Registry

	mu     sync.Mutex // guards report
	report Report
}

func (c *check) checkName(ctx context.Context, name string) error {
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(maxReplays)
	for in, err := range c.source.List(ctx, Open(name)) {
		if err == nil {
			err = ctx.Err()
		}
		if err != nil {
			group.Go(func() error { return err }) // an earlier error counts instead
			break
		}
		if !in.OnWorker {
			group.Go(func() error { return c.checkInstance(ctx, in) })
		}
	}
	return group.Wait()
}

// checkInstance adds an instance to the report. It leaves out one that is gone, or parked as stuck. It
// returns [ErrStuck] to end the check of the name.
func (c *check) checkInstance(ctx context.Context, in Instance) error {
	cause, parked := in.parked()
	if cause.State == history.CodeStuck || cause.State == history.CodeEndsProcess { // it may do the same here
		c.mu.Lock()
		defer c.mu.Unlock()
		c.report.Skipped++
		return nil
	}
	last, err := c.play(ctx, &in)
	for reads := 1; errors.Is(err, ErrGone) && reads < maxReads; reads++ {
		in.Execution = ""
		last, err = c.play(ctx, &in)
	}
	m := Mismatch{Name: in.Name, Version: in.Version, Err: err, Instances: 1, TaskHub: in.Hub, Example: in.Instance}
	var differs *history.NondeterminismError
	switch {
	case errors.Is(err, ErrGone), ctx.Err() != nil:
		return ctx.Err()
	case errors.As(err, &differs):
		// If the cause names missing code, its node may only be restarting with this program.
		m.key, m.Parked = keyOf(differs, last), parked && cause.Name == ""
	case errors.Is(err, ErrUnbound):
		// What preflight itself has parked still counts, unless no program has ever run it.
		m.key, m.Parked = err.Error(), parked && (!cause.Withheld() || len(last.events) == 0)
	case errors.Is(err, ErrStuck):
		m.key = err.Error()
	case err != nil:
		return fmt.Errorf("replay %q: %w", in.Instance, err)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if in.Instance.IsEntity() {
		c.report.Schedules++
		m.key = "schedules"
	} else {
		c.report.Instances++
	}
	if err != nil {
		c.report.add(m)
	} else if cause.State == history.CodePanicked {
		c.report.panicked++
	}
	if errors.Is(err, ErrStuck) {
		return err
	}
	return nil
}

// episode is a part of a history.
type episode struct {
	index  int // of its first event
	events []history.Event
}

// play replays the history of an instance, and returns the last episode that it has played. If the instance
// has got another version since it was listed, play updates in.Version.
func (c *check) play(ctx context.Context, in *Instance) (last episode, err error) {
	var p *Player
	for last, err = range episodes(c.source.History(ctx, *in)) {
		if err == nil && p == nil {
			if started := Started(last.events); started != nil {
				if started.Name != in.Name { // the ID was used again
					return last, ErrGone
				}
				in.Version = started.Version
			} else if in.Version == "" { // it has not begun
				in.Version = c.registry.DefaultVersionOf(in.Name)
			}
			p, err = NewPlayer(c.registry, in.Identity, in.Name, in.Version)
		}
		if err == nil {
			err = p.Replay(ctx, last.events)
		}
		if err != nil {
			break
		}
	}
	if p != nil {
		if err == nil {
			err = p.CheckEnd()
		}
		if closeErr := p.Close(ctx); closeErr != nil {
			return last, closeErr
		}
	}
	return last, err
}

// episodes divides a history, so that a long one need not be in memory. An empty history is one empty episode.
func episodes(events iter.Seq2[history.Event, error]) iter.Seq2[episode, error] {
	return func(yield func(episode, error) bool) {
		var next episode
		for e, err := range events {
			if err != nil {
				yield(episode{}, err)
				return
			}
			if len(next.events) > 0 && e.Body.Kind() == history.KindOrchestratorStarted {
				if !yield(next, nil) {
					return
				}
				next = episode{index: next.index + len(next.events)}
			}
			next.events = append(next.events, e)
		}
		yield(next, nil)
	}
}

// keyOf returns a text that is the same for all instances which one change of the code affects in the same
// way. It has none of their data.
func keyOf(e *history.NondeterminismError, last episode) string {
	if e.Recorded == "" {
		return e.Site
	}
	recorded := last.events[e.EventIndex-last.index].Body
	return fmt.Sprintln(e.Site, recorded.Kind(), history.StepOf(recorded))
}

// parked returns why an instance waits for code, if it does.
func (in Instance) parked() (history.Cause, bool) {
	for _, c := range in.Causes {
		if c.Kind == history.WaitsForCode {
			return c, true
		}
	}
	return history.Cause{}, false
}
