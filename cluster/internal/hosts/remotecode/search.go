package remotecode

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/internal/peer"
	"github.com/reprise-run/reprise/internal/reason"
	"github.com/reprise-run/reprise/internal/steps"
)

// search looks for a host that can run a step which this node cannot.
type search struct {
	work      history.Work
	nodes     []peer.NodeID // the others that bind the name
	only      releases
	key       contract.ExecutionKey
	isEpisode bool
	episodes  int64 // recorded before the step
	unfitHere bool  // see [position]

	// Set by a step that succeeds.
	episodesAfter int64
	ended         bool

	// Guarded by hosts.mu.
	tried     []*host
	refusals  map[string]int // of workers, by [codeOf]
	sawSilent bool           // a worker was left out
}

// maxRefusals is how many workers with the same code are asked. They may differ in their settings, such as keys.
const maxRefusals = 4

// excludes reports whether a host need not be asked. Call with hosts.mu held.
func (s *search) excludes(h *host) bool {
	return !s.only.haveWorker(h.worker) || slices.Contains(s.tried, h) || h.worker != nil && s.refusals[codeOf(h.worker)] >= maxRefusals
}

// errSilent parks an instance until a worker answers again, or another one comes.
var errSilent error = silentError{}

type silentError struct{}

func (silentError) Error() string      { return reason.WorkersSilent.Text() }
func (silentError) Why() reason.Reason { return reason.WorkersSilent.With() }
func (silentError) Unwrap() error      { return contract.ErrUnbound }

// lostEpisodeError has the leader ask again at once. The lost host may still run local activities, so the next one
// needs a higher fence.
type lostEpisodeError struct{ error }

// MaxMessages sets no limit; see [leader.Executor].
func (lostEpisodeError) MaxMessages() int { return 0 }

// HostLost tells the leader that the episode may run on.
func (lostEpisodeError) HostLost() {}

// lostLastHostError is like [lostEpisodeError], but no other host is left, so the leader asks again later.
type lostLastHostError struct{ error }

func (lostLastHostError) HostLost()       {}
func (e lostLastHostError) Unwrap() error { return e.error }

// elsewhere asks hosts until one can run a step. err is what this node's code has answered. If no host can, the
// error is the one that says most.
func elsewhere[A any](ctx context.Context, hs *hosts, s *search, err error, run func(*visit) (A, error)) (none A, _ error) {
	for v := hs.visit(ctx, s); v != nil; v = hs.visit(ctx, s) {
		answer, hostErr := run(v)
		if hostErr != nil && ctx.Err() == nil && v.ctx.Err() != nil {
			hostErr = context.Cause(v.ctx)
		}
		hs.leave(ctx, v, hostErr)
		switch {
		case hostErr == nil:
			return answer, nil
		case ctx.Err() != nil || isFinal(hostErr):
			return none, hostErr
		case s.isEpisode && isLost(hostErr) && hs.hasOther(s):
			return none, lostEpisodeError{hostErr}
		case s.isEpisode && isLost(hostErr):
			return none, lostLastHostError{hostErr}
		}
		err = weightier(err, hostErr, v.worker != nil)
	}
	if s.sawSilent && weightOf(err) != passing {
		return none, errSilent
	}
	return none, hs.withheld(s, err)
}

// leave ends a visit, and notes what it has shown.
func (hs *hosts) leave(ctx context.Context, v *visit, err error) {
	v.abandon(nil)
	hs.mu.Lock()
	h, s := v.host, v.search
	delete(h.visits, v)
	recovered := weightOf(err) != passing && h.pulse.heard()
	switch {
	case err == nil || ctx.Err() != nil || isFinal(err):
	case isLost(err) || errors.Is(err, api.ErrOverloaded) || errors.Is(err, peer.ErrBusy):
		if v.worker == nil || h.worker != nil && h.worker.ID == v.worker.ID { // or it has a new connection
			h.failed = time.Now()
		}
	case v.worker != nil:
		if s.refusals == nil {
			s.refusals = make(map[string]int)
		}
		s.refusals[codeOf(v.worker)] += refusalsOf(err)
	}
	if s.work.Kind == history.OrchestratorWork {
		hs.noteCopy(ctx, v, err)
	}
	hs.mu.Unlock()
	if recovered && v.worker != nil {
		hs.cluster.Recovered()
	}
}

// noteCopy notes what a host has of an execution after a visit. Call with mu held.
func (hs *hosts) noteCopy(ctx context.Context, v *visit, err error) {
	s := v.search
	wasThere := hs.positions[s.key].host == v.host
	switch {
	case err == nil && s.ended && wasThere:
		hs.unplace(s.key)
	case err == nil && (s.ended || v.mark == 0):
		hs.forgetLocked(s.key)
	case err == nil && ctx.Err() == nil:
		hs.place(v)
	case wasThere && !s.isEpisode: // a query that fails has changed nothing
	case wasThere:
		hs.forgetLocked(s.key)
	default:
		hs.discard(v.host, s.key)
	}
}

// isFinal reports whether no other host would do better.
func isFinal(err error) bool {
	_, unread := errors.AsType[*steps.ReadError](err)
	_, tooLarge := errors.AsType[tooLargeError](err)
	_, split := errors.AsType[splitError](err)
	return unread || tooLarge || split
}

// refusalsOf returns how much a worker's error counts towards [maxRefusals]: fully if it depends only on the code.
func refusalsOf(err error) int {
	entity, ok := errors.AsType[*history.UnfitError](err)
	unbound := errors.Is(err, contract.ErrUnbound) && !errors.Is(err, contract.ErrNoLocal) && !errors.Is(err, contract.ErrWithheld)
	if ok && entity.Kind != history.UnfitCodec || unbound || unfit(err) || errors.Is(err, contract.ErrNoHandler) || errors.Is(err, contract.ErrPanicked) {
		return maxRefusals
	}
	return 1
}

// isLost reports whether a host may have got a step, and will not answer.
func isLost(err error) bool {
	return errors.Is(err, peer.ErrUnreachable) || errors.Is(err, errAbandoned)
}

// passing is the weight of an error such as a lost connection. That host may have the code, so nothing may
// fail or be parked yet.
const passing = 1 << 8

// weightOf orders the errors of hosts by how much they say.
func weightOf(err error) int {
	if unfit, ok := errors.AsType[*history.UnfitError](err); ok {
		return int(unfit.Kind)
	}
	switch {
	case err == nil:
		return 0
	case errors.Is(err, errSilent):
		return passing
	case errors.Is(err, contract.ErrCodec) && !reason.Of(err).Code.IsOfType(): // leaders try it again
		return 8
	case errors.Is(err, contract.ErrCodec): // that host may be able to run it soon
		return 7
	case errors.Is(err, contract.ErrPanicked): // more than any [history.UnfitKind]: that code is meant for the step
		return 6
	case errors.Is(err, contract.ErrNoHandler):
		return 4
	case errors.Is(err, contract.ErrNoMemory):
		return 3
	case unfit(err):
		return 2
	case errors.Is(err, contract.ErrNoLocal), errors.Is(err, peer.ErrTooLong) && errors.Is(err, contract.ErrUnbound):
		return 1
	case errors.Is(err, contract.ErrUnbound):
		return 0
	}
	return passing
}

// weightier returns the error that says more. A worker binds the name, so it knows better what it lacks than a node
// without code.
func weightier(err, next error, ofWorker bool) error {
	switch a, b := weightOf(err), weightOf(next); {
	case b > a, b == passing, a == 0 && ofWorker && !errors.Is(err, contract.ErrWithheld):
		return next
	}
	return err
}

// asksOthers reports whether other hosts are asked after this node's code has answered with err.
func asksOthers(err error) bool {
	return err != nil && (errors.Is(err, contract.ErrUnbound) || unfit(err))
}

// unfit reports whether an error says that the code does not fit the history.
func unfit(err error) bool {
	_, ok := errors.AsType[*history.NondeterminismError](err)
	return ok
}

func (r route) String() string {
	if r.worker != nil {
		return fmt.Sprintf("worker %q", r.worker.Name)
	}
	return "node " + string(r.node)
}
