package executor

import (
	"cmp"
	"context"
	"fmt"
	"maps"

	"github.com/reprise-run/reprise/engine"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/internal/internalapi"
	"github.com/reprise-run/reprise/internal/reason"
)

// A start may lack what the code declares for it: a default version, a queue, tags. Then its first turn runs nothing of
// the orchestrator, and continues as new with all of that. So the record and the history of the run have it, and lists,
// counts, replays and the choice of a host need to know nothing of declarations.

// setup is what the code declares for a start.
type setup struct {
	version string            // empty: the start keeps its own
	tags    map[string]string // nil: likewise
	told    *history.Setup    // for the leader; nil if the code declares neither a queue nor tags
	// differs is set if the start lacks or contradicts any of it.
	differs bool
}

// errNeedsUpgrade parks a start that no leader may set up yet.
var errNeedsUpgrade = reason.NeedsUpgrade.With().Mark(contract.Because(contract.ErrOtherRelease,
	"its orchestrator declares a queue or tags that the start lacks; upgrade all nodes of the cluster"))

// setupOf compares the start in a request with what the code declares.
func (e *Orchestrators) setupOf(ctx context.Context, req *contract.EpisodeRequest) (s setup, err error) {
	if req.NeedsVersion {
		s.version = e.registry.DefaultVersionOf(req.Name)
		s.differs = s.version != ""
	}
	// A leader of release 0.6 tells a start from a run that has continued as new only by NeedsVersion.
	belowLevel := req.FormatLevel < history.SetupLevel
	if first := req.NeedsSetup || s.differs || belowLevel && req.NeedsVersion; !first || len(req.Arrived) < 2 {
		return s, nil
	}
	started, ok := req.Arrived[1].Body.(*history.ExecutionStarted)
	if !ok {
		return s, nil
	}
	declared := internalapi.SetupOf(e.registry, req.Name, cmp.Or(s.version, req.Version))
	if declared == nil {
		return s, nil
	}
	want, failure, err := e.compute(ctx, *req, declared)
	if err != nil {
		return s, err
	}
	if failure != nil {
		want = internalapi.Start{}
	} else if !maps.Equal(want.Tags, started.Tags) {
		s.tags = want.Tags
	}
	lacks := failure != nil || s.tags != nil || want.Queue != nil && !started.Queue.SameKey(want.Queue)
	switch {
	case !belowLevel:
		s.told, s.differs = &history.Setup{Queue: want.Queue, Failure: failure}, s.differs || lacks
	case lacks:
		return s, errNeedsUpgrade
	}
	return s, nil
}

// check answers a request with OnlyCheck.
func (e *Orchestrators) check(ctx context.Context, req contract.EpisodeRequest) (history.Episode, error) {
	if _, err := e.registry.OrchestratorOf(req.Name, e.versionFor(&req)); err != nil {
		return history.Episode{}, fmt.Errorf("%w: %w", contract.ErrUnbound, err)
	}
	declared := internalapi.SetupOf(e.registry, req.Name, e.versionFor(&req))
	if declared == nil || len(req.Arrived) < 2 {
		return history.Episode{}, nil
	}
	want, failure, err := e.compute(ctx, req, declared)
	if err != nil || failure != nil {
		return history.Episode{Setup: &history.Setup{Failure: failure}}, err
	}
	return history.Episode{Setup: &history.Setup{Queue: want.Queue}, Tags: want.Tags}, nil
}

// versionFor returns the version with which a run begins.
func (e *Orchestrators) versionFor(req *contract.EpisodeRequest) string {
	if req.NeedsVersion {
		return e.registry.DefaultVersionOf(req.Name)
	}
	return req.Version
}

// compute calls the functions of a declaration in an episode that is thrown away. So they run under the same watch as
// an orchestrator, and a panic or an input that cannot be read is the same error.
func (e *Orchestrators) compute(ctx context.Context, req contract.EpisodeRequest, declared *internalapi.Setup) (want internalapi.Start, _ *history.Failure, _ error) {
	req.Arrived, req.TooLarge, req.Kept, req.Guarded = req.Arrived[:2], "", nil, false
	computed := false
	episode, err := e.episodeOf(ctx, req, func(h *engine.Handle) (_ history.Payload, failure *history.Failure) {
		want, failure = declared.Compute(h)
		computed = failure == nil
		return nil, failure
	})
	switch end := episode.Completion(); {
	case err != nil || computed:
		return want, nil, err
	case end != nil && end.Failure != nil:
		return want, end.Failure, nil
	}
	e.Forget(req.Key)
	return want, nil, fmt.Errorf("compute the queue and the tags of %q: the episode has not ended", req.Name)
}

// setUp runs the episode that continues as new with what the start lacks.
//
// The episode takes only the start. If it carried the other messages over, events would overtake updates.
func (e *Orchestrators) setUp(ctx context.Context, req contract.EpisodeRequest, s setup) (history.Episode, error) {
	messages := len(req.Arrived) - 1 // behind OrchestratorStarted
	req.Arrived = req.Arrived[:min(len(req.Arrived), 2)]
	episode, err := e.episodeOf(ctx, req, func(h *engine.Handle) (history.Payload, *history.Failure) {
		h.Rules().Patched(contract.SetupPatch)
		h.ContinueAsNew(h.Started().Input, s.version)
		return nil, nil
	})
	for i := 1; i < messages; i++ {
		episode.Unrecorded = append(episode.Unrecorded, history.UnrecordedUpdate{Index: i})
	}
	episode.Tags, episode.Setup = s.tags, s.told
	return episode, err
}
