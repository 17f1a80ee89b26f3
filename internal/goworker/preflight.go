package goworker

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"maps"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/reprise-run/reprise/engine"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/private"
	"github.com/reprise-run/reprise/internal/reason"
	"github.com/reprise-run/reprise/internal/replay"
	"github.com/reprise-run/reprise/internal/workerconn"
	"github.com/reprise-run/reprise/internal/workerwire"
)

// With preflight, a worker begins with all its orchestrators and entities withheld. Its node sends it their
// histories and states, and then says which names have passed.

// replaySlots hold the histories of which more pieces follow. A call takes its player out while it runs.
type replaySlots [workerwire.ReplaySlots]atomic.Pointer[replay.Player]

// withholdAll changes the first offer. As on a node, the activities are not withheld, and so neither are their jobs.
func withholdAll(o *workerwire.Offer, ofUser []string) {
	o.About.Withheld = make(map[string]string)
	for _, name := range ofUser {
		o.About.Withheld[name] = reason.BeingChecked
	}
	for _, name := range o.Names[history.EntityWork] {
		o.About.Withheld["@"+name] = reason.BeingChecked
	}
	o.Names[history.OrchestratorWork] = slices.DeleteFunc(o.Names[history.OrchestratorWork], func(name string) bool { return o.About.Withheld[name] != "" })
	o.Names[history.EntityWork] = nil
}

// unfit says which names have not passed preflight; nil if all have. Call with mu held.
func (w *Worker) unfit() error {
	o := &w.offer
	var all []string
	for _, name := range slices.Sorted(maps.Keys(o.About.Withheld)) {
		all = append(all, fmt.Sprintf("%q has not passed preflight: %s", name, o.About.Withheld[name]))
	}
	if len(all) == 0 {
		return nil
	}
	return errors.New(strings.Join(all, "; "))
}

// withPreflight adds the calls of preflight.
func (w *Worker) withPreflight(h workerconn.Handlers) workerconn.Handlers {
	h.Calls[workerwire.CallReplay] = workerwire.Answer(w.replay)
	h.Calls[workerwire.CallStates] = workerwire.Answer(w.decodeStates)
	h.Calls[workerwire.CallVerdicts] = workerwire.Answer(w.takeVerdicts)
	return h
}

func (w *Worker) replay(ctx context.Context, piece workerwire.Replay) (workerwire.Misfit, error) {
	if piece.Slot < 0 || piece.Slot >= len(w.replays) {
		return workerwire.Misfit{}, fmt.Errorf("the worker has no slot %d for a replay", piece.Slot)
	}
	events, err := history.DecodeEvents(piece.Events)
	if err != nil {
		return workerwire.Misfit{}, fmt.Errorf("decode the history of %q: %w", piece.Instance, err)
	}
	slot := &w.replays[piece.Slot]
	p := slot.Swap(nil)
	if piece.First {
		w.dropReplay(p)
		of := engine.Identity{Hub: piece.Hub, Instance: piece.Instance, Execution: piece.Execution}
		if p, err = replay.NewPlayer(w.cfg.Registry, of, piece.Name, piece.Version); err != nil {
			return misfitOf(err)
		}
	} else if p == nil {
		return workerwire.Misfit{}, fmt.Errorf("the worker lacks the beginning of the history of %q", piece.Instance)
	}
	if err = p.Replay(ctx, events); err == nil && !piece.Last {
		w.dropReplay(slot.Swap(p))
		return workerwire.Misfit{}, nil
	}
	if err == nil {
		err = p.CheckEnd()
	}
	if closeErr := p.Close(ctx); closeErr != nil {
		err = closeErr
	}
	return misfitOf(err)
}

// dropReplay ends a replay that the node has given up. p may be nil.
func (w *Worker) dropReplay(p *replay.Player) {
	if p == nil {
		return
	}
	if err := p.Close(context.Background()); err != nil {
		w.cfg.Log.Warn("could not end a replay of preflight", "error", err)
	}
}

func (w *Worker) dropReplays() {
	for i := range w.replays {
		w.dropReplay(w.replays[i].Swap(nil))
	}
}

// misfitOf returns err itself if that says nothing about the code.
func misfitOf(err error) (m workerwire.Misfit, _ error) {
	m.Unbound, m.Stuck = errors.Is(err, replay.ErrUnbound), errors.Is(err, replay.ErrStuck)
	if differs, ok := errors.AsType[*history.NondeterminismError](err); ok {
		m.Site = differs.Site
	} else if !m.Unbound && !m.Stuck {
		return m, err
	}
	m.Error = err.Error()
	return m, nil
}

func (w *Worker) decodeStates(ctx context.Context, of workerwire.States) ([]workerwire.Misfit, error) {
	misfits := make([]workerwire.Misfit, len(of.States))
	for i, state := range of.States {
		var report replay.Report
		if err := report.CheckStates(ctx, oneState(state), w.cfg.Registry, of.Name); err != nil {
			return nil, err
		}
		for _, m := range report.Mismatches {
			misfits[i] = workerwire.Misfit{Error: history.Shorten(m.Err.Error(), maxStateErrorBytes), Stuck: errors.Is(m.Err, replay.ErrStuck)}
		}
		if misfits[i].Stuck { // each further state might leak a goroutine
			return misfits[:i+1], nil
		}
	}
	return misfits, nil
}

// maxStateErrorBytes bounds an error of the user's codec, which may quote the whole state.
const maxStateErrorBytes = 1024

// oneState implements [replay.StateSource].
type oneState history.Payload

func (s oneState) States(context.Context, string) iter.Seq2[replay.State, error] {
	return func(yield func(replay.State, error) bool) { yield(replay.State{Payload: history.Payload(s)}, nil) }
}

func (oneState) Causes(context.Context, replay.State) ([]history.Cause, error) { return nil, nil }

func (w *Worker) takeVerdicts(_ context.Context, verdicts map[string]workerwire.Verdict) (struct{}, error) {
	w.dropReplays()
	w.changeOffer(func(o *workerwire.Offer) {
		o.About.Withheld = maps.Clone(o.About.Withheld)
		for _, name := range slices.Sorted(maps.Keys(verdicts)) {
			if _, withheld := o.About.Withheld[name]; withheld {
				w.takeVerdict(o, name, verdicts[name])
			}
		}
	})
	return struct{}{}, nil
}

func (w *Worker) takeVerdict(o *workerwire.Offer, name string, v workerwire.Verdict) {
	work := history.WorkOf("", name, "")
	if v.Reason == "" {
		delete(o.About.Withheld, name)
		o.Names[work.Kind] = slices.Sorted(slices.Values(append(slices.Clone(o.Names[work.Kind]), work.Name)))
		w.cfg.Log.Info("preflight passed", "name", name)
		return
	}
	o.About.Withheld[name] = v.Reason
	const message = "preflight failed, so this worker does not run the code"
	if len(v.Differences) == 0 {
		w.cfg.Log.Error(message, "name", name, "error", v.Reason)
	}
	for _, d := range v.Differences {
		w.cfg.Log.Error(message, "name", name, "version", d.Version, "instances", d.Instances, "example", d.Example, "reason", v.Reason,
			private.MismatchAttr(d.Error), "help", history.BadReleaseRecipe)
	}
}
