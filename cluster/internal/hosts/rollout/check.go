package rollout

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/vmihailenco/msgpack/v5"
	"golang.org/x/sync/errgroup"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/replay"
	"github.com/reprise-run/reprise/internal/workerconn"
	"github.com/reprise-run/reprise/internal/workerwire"
	"github.com/reprise-run/reprise/schedule"
)

const (
	// A piece of a history ends with the episode in which it reaches one of these. So does a list of states.
	pieceBytes = 1 << 20
	pieceItems = 1000
	// callTimeout leaves a worker the time to find that its code is stuck, and again for its deferred functions.
	callTimeout = 150 * time.Second
	// maxReads is how often a history is read whose instance keeps continuing as new.
	maxReads = 3

	maxDifferences = 10
	maxErrorBytes  = 2048
	maxSiteBytes   = 200
)

// LacksScheduledVersion is a reason to withhold an orchestrator.
const LacksScheduledVersion = "it lacks a version that a schedule starts"

// nameCheck has a worker check the instances of one name. It judges them as [replay.Check] does.
type nameCheck struct {
	cfg    *PreflightConfig
	worker *history.Worker
	source Source
	found  findings
}

func (c *nameCheck) run(ctx context.Context, work history.Work) error {
	check := c.checkHistories
	if work.Kind == history.EntityWork {
		check = c.checkStates
	}
	// Stuck code ends the check: each further instance might leak a goroutine.
	if err := check(ctx, work.Name); err != nil && !errors.Is(err, replay.ErrStuck) {
		return fmt.Errorf("check %v on worker %s: %w", work, c.worker.Name, err)
	}
	return nil
}

func (c *nameCheck) checkHistories(ctx context.Context, name string) error {
	group, ctx := errgroup.WithContext(ctx)
	instances := make(chan replay.Instance)
	for slot := range workerwire.ReplaySlots {
		group.Go(func() error {
			for in := range instances {
				if err := c.checkInstance(ctx, slot, in); err != nil {
					return err
				}
			}
			return nil
		})
	}
	group.Go(func() error {
		defer close(instances)
		for in, err := range c.source.List(ctx, replay.Open(name)) {
			if err != nil {
				return err
			}
			select {
			case instances <- in:
			case <-ctx.Done():
				return ctx.Err()
			}
		}
		return nil
	})
	return group.Wait()
}

func (c *nameCheck) checkInstance(ctx context.Context, slot int, in replay.Instance) error {
	var cause history.Cause
	i := slices.IndexFunc(in.Causes, func(c history.Cause) bool { return c.Kind == history.WaitsForCode })
	parked := i >= 0
	if parked {
		cause = in.Causes[i]
	}
	if in.OnWorker || cause.State == history.CodeStuck || cause.State == history.CodeEndsProcess { // it may do the same here
		return nil
	}
	m, begun, err := c.play(ctx, slot, &in)
	for reads := 1; errors.Is(err, replay.ErrGone) && reads < maxReads; reads++ {
		in.Execution = ""
		m, begun, err = c.play(ctx, slot, &in)
	}
	switch {
	case errors.Is(err, replay.ErrGone):
		return nil
	case err != nil:
		return fmt.Errorf("replay %q: %w", in.Instance, err)
	case m.Unbound: // what preflight itself has parked still counts, unless no program has ever run it
		parked = parked && (!begun || !cause.Withheld())
	default: // if the cause names missing code, the workers may only be restarting
		parked = parked && cause.Name == ""
	}
	return c.found.add(m, parked, in.Instance, in.Version)
}

// play sends a history to the worker until a piece does not fit. It updates in.Version. begun is false if the
// history is empty.
func (c *nameCheck) play(ctx context.Context, slot int, in *replay.Instance) (m workerwire.Misfit, begun bool, err error) {
	var events []history.Event
	bytes, first := 0, true
	send := func(last bool) (workerwire.Misfit, error) {
		if started := replay.Started(events); first && started != nil {
			if started.Name != in.Name { // the ID was used again
				return workerwire.Misfit{}, replay.ErrGone
			}
			in.Version = started.Version
		}
		piece := workerwire.Replay{
			Slot: slot, First: first, Last: last, Events: history.EncodeEvents(events),
			Hub: in.Hub, Instance: in.Instance, Execution: in.Execution, Name: in.Name, Version: in.Version,
		}
		events, bytes, first = nil, 0, false
		return call[workerwire.Misfit](ctx, c.cfg, c.worker, workerwire.CallReplay, piece)
	}
	for e, err := range c.source.History(ctx, *in) {
		if err == nil && e.Body.Kind() == history.KindOrchestratorStarted && (bytes >= pieceBytes || len(events) >= pieceItems) {
			m, err = send(false)
		}
		if err != nil || m.Error != "" {
			return m, begun, err
		}
		if release := c.worker.Go.Release; !workerwire.CanRead(release, e) {
			return workerwire.Misfit{Error: fmt.Sprintf("release %s of Reprise cannot replay its history; build the worker with a newer one", release)}, true, nil
		}
		events, begun = append(events, e), true
		bytes += len(history.PayloadOf(e.Body)) + history.FailureIn(e.Body).Bytes()
	}
	m, err = send(true)
	return m, begun, err
}

func (c *nameCheck) checkStates(ctx context.Context, name string) error {
	var states []replay.State
	bytes := 0
	for state, err := range c.source.States(ctx, name) {
		if err == nil && (bytes >= pieceBytes || len(states) >= pieceItems) {
			err = c.decode(ctx, name, states)
			states, bytes = nil, 0
		}
		if err != nil {
			return err
		}
		states, bytes = append(states, state), bytes+len(state.Payload)
	}
	if len(states) == 0 {
		return nil
	}
	return c.decode(ctx, name, states)
}

func (c *nameCheck) decode(ctx context.Context, name string, states []replay.State) error {
	piece := workerwire.States{Name: name}
	for _, s := range states {
		piece.States = append(piece.States, s.Payload)
	}
	misfits, err := call[[]workerwire.Misfit](ctx, c.cfg, c.worker, workerwire.CallStates, piece)
	if err != nil {
		return err
	}
	for i, m := range misfits[:min(len(misfits), len(states))] {
		if m.Error == "" {
			continue
		}
		causes, err := c.source.Causes(ctx, states[i])
		if err != nil {
			return err
		}
		parked := slices.ContainsFunc(causes, func(c history.Cause) bool { return c.State == history.CodeStateMismatch })
		if err := c.found.add(m, parked, states[i].Entity, ""); err != nil {
			return err
		}
	}
	if len(misfits) != len(states) {
		return fmt.Errorf("the worker has answered for %d of %d states", len(misfits), len(states))
	}
	return nil
}

func call[Answer any](ctx context.Context, cfg *PreflightConfig, w *history.Worker, method workerconn.Method, request any) (answer Answer, err error) {
	body, err := msgpack.Marshal(request)
	if err != nil {
		return answer, fmt.Errorf("encode the call %q: %w", method, err)
	}
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	if body, err = cfg.Call(ctx, w, method, body); err != nil {
		return answer, err
	}
	if err := workerwire.Decode(body, &answer); err != nil {
		return answer, fmt.Errorf("decode the answer to %q: %w", method, err)
	}
	return answer, nil
}

// findings are the instances that a release would park. add is safe for concurrent use.
type findings struct {
	mu          sync.Mutex // guards the fields below
	instances   int
	stuck       bool
	sites       []string // of the differences
	differences []workerwire.Difference
}

// add adds an instance, unless it fits or is parked already. It returns [replay.ErrStuck] if the code is stuck.
func (f *findings) add(m workerwire.Misfit, parked bool, id history.InstanceID, version string) error {
	if m.Error == "" || parked && !m.Stuck {
		return nil
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.instances++
	site, i := shown(m.Site, maxSiteBytes), 0
	for i < len(f.sites) && (f.sites[i] != site || f.differences[i].Version != version) {
		i++
	}
	if i < len(f.sites) {
		f.differences[i].Instances++
	} else if i < maxDifferences {
		f.sites = append(f.sites, site)
		f.differences = append(f.differences, workerwire.Difference{Version: version, Error: shown(m.Error, maxErrorBytes), Instances: 1, Example: id})
	}
	if f.stuck = f.stuck || m.Stuck; m.Stuck {
		return replay.ErrStuck
	}
	return nil
}

func shown(text string, bytes int) string {
	return strings.ToValidUTF8(history.Shorten(text, bytes), "?")
}

func (f *findings) verdict(name string) workerwire.Verdict {
	if f.instances == 0 {
		return workerwire.Verdict{}
	}
	reason := fmt.Sprintf("it would park %d of its open instances", f.instances)
	if strings.HasPrefix(name, "@") {
		reason = fmt.Sprintf("it cannot decode %d of its states", f.instances)
	}
	for _, d := range f.differences {
		if _, ok := schedule.NameOf(d.Example); ok {
			reason = LacksScheduledVersion
		}
	}
	if site := slices.Max(f.sites); site != "" { // the same one each time
		reason += ", at " + site
	}
	return workerwire.Verdict{Reason: reason + "; the log of the worker has the differences", Differences: f.differences}
}
