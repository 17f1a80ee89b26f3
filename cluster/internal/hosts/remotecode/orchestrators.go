package remotecode

import (
	"context"
	"errors"
	"fmt"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/internal/peer"
	"github.com/reprise-run/reprise/internal/steps"
)

// Episode implements [leader.Executor].
func (e *Executor) Episode(ctx context.Context, req contract.EpisodeRequest) (history.Episode, error) {
	input := inputOfChild(&req)
	episode, err := inOrder(e.Cluster.Route(runOf(&req)), func(only releases) (history.Episode, error) {
		if err := e.Stalls.Await(ctx); err != nil { // the leader may have been replaced
			return history.Episode{}, err
		}
		return hereOrElsewhere(e, req.Key, only,
			func() (history.Episode, error) {
				e.address(&req, route{node: e.self})
				episode, err := e.code.Episode(ctx, req)
				req.Untried = req.Untried && ranNoLocal(err)
				err = e.addRelease(nil, e.self, &episode, err)
				return episode, err
			},
			func(here error) (history.Episode, error) {
				return e.episodeElsewhere(ctx, req, only, &req.Untried, here)
			})
	})
	if by := episode.Release; err == nil && input != nil && by != req.Origin.Caller && by != req.Origin.Last && e.Cluster.TookChild != nil {
		if start := input.Load(); start != nil {
			e.Cluster.TookChild(runOf(&req), by, start.Input)
		}
	}
	if by, ok := errors.AsType[releaseError](err); ok {
		episode.Release, episode.ReleaseName = by.id, by.name
	}
	if err != nil && req.Untried {
		err = contract.Because(errors.Join(err, contract.ErrUntried), err.Error())
	}
	return episode, err
}

// ranNoLocal reports whether a host has refused an episode before the local attempt that it begins with. Code that
// cannot go on after that attempt answers with the episode so far.
func ranNoLocal(err error) bool {
	for _, refusal := range []error{api.ErrOverloaded, peer.ErrBusy, contract.ErrNoMemory, contract.ErrSuspect, contract.ErrEndsProcess} {
		if errors.Is(err, refusal) {
			return true
		}
	}
	_, unread := errors.AsType[*steps.ReadError](err)
	return unread || asksOthers(err) && !errors.Is(err, peer.ErrTooLong)
}

// Query implements [leader.Executor].
func (e *Executor) Query(ctx context.Context, q contract.Inquiry) (api.QueryAnswer, error) {
	return inOrder(e.Cluster.Route(runOf(&q.Execution)), func(only releases) (api.QueryAnswer, error) {
		return hereOrElsewhere(e, q.Execution.Key, only,
			func() (api.QueryAnswer, error) {
				e.address(&q.Execution, route{node: e.self})
				return e.code.Query(ctx, q)
			},
			func(here error) (api.QueryAnswer, error) { return e.queryElsewhere(ctx, q, only, here) })
	})
}

// address completes a request for one host. A query needs that, too: later episodes continue its replay.
func (e *Executor) address(req *contract.EpisodeRequest, to route) {
	req.NewFields = e.Cluster.NewFields(runOf(req), e.Cluster.ReleaseOf(to.worker, to.node))
	if req.Asked != nil {
		req.Asked.Set(e.Cluster.ReleaseName(to.worker, to.node))
	}
}

// errUnfitBefore stands for the answer of this node's code if that was not asked; see [position].
var errUnfitBefore = fmt.Errorf("%w with code that fits", contract.ErrUnbound)

// hereOrElsewhere runs a step of an execution on this node if it can, and otherwise on another host.
func hereOrElsewhere[A any](e *Executor, key contract.ExecutionKey, only releases, here func() (A, error), there func(here error) (A, error)) (A, error) {
	if !e.mayRunOn(e.self, only) {
		return there(contract.ErrUnbound)
	}
	hs := e.hosts
	if hs.isUnfitHere(key) {
		if answer, err := there(errUnfitBefore); !asksOthers(err) {
			return answer, err
		}
		hs.forget(key)
	}
	answer, err := here()
	if asksOthers(err) {
		return there(err)
	}
	hs.forget(key)
	return answer, err
}

func (e *Executor) searchFor(req *contract.EpisodeRequest, only releases, here error) *search {
	if req.Pages == nil {
		whole := req.History
		req.Pages = func(ctx context.Context, fn func([]history.Event) error) error {
			past, err := whole(ctx)
			if err != nil {
				return err
			}
			return fn(past)
		}
	}
	return &search{
		work: runOf(req).Work, only: only, nodes: e.nodesAmong(e.orchestrations(req.Name), only),
		key: req.Key, episodes: req.Episodes, episodesAfter: req.Episodes,
		unfitHere: errors.Is(here, errUnfitBefore) || weightOf(here) > 0,
	}
}

// episodeElsewhere clears *untried if a host may have begun the local attempt.
func (e *Executor) episodeElsewhere(ctx context.Context, req contract.EpisodeRequest, only releases, untried *bool, here error) (history.Episode, error) {
	s := e.searchFor(&req, only, here)
	s.isEpisode = true
	if err := e.hosts.isolateNewUpdate(s, &req); err != nil {
		return history.Episode{}, err
	}
	var refusing *history.Episode // an update, which another release may know
	episode, err := elsewhere(ctx, e.hosts, s, here, func(v *visit) (history.Episode, error) {
		asked := req
		asked.Untried, asked.Sent = *untried, sentBy(v.worker, req.Sent)
		e.address(&asked, v.route)
		episode, err := e.watchedEpisode(v, &asked)
		*untried = *untried && ranNoLocal(err)
		err = e.addRelease(v.worker, v.node, &episode, err)
		if err == nil && len(episode.Unrecorded) > 0 {
			if err = e.hosts.askOtherRelease(v, &episode, req.Arrived); err == contract.ErrNoHandler {
				refusing = new(episode)
			}
		}
		if s.ended = episode.Completion() != nil; err == nil && !episode.Empty(req.Arrived) {
			s.episodesAfter++
		}
		return episode, err
	})
	if refusing != nil && err != nil && !isFinal(err) && (weightOf(err) != passing || errors.Is(err, errSilent)) {
		return *refusing, nil
	}
	return episode, err
}

// sentBy returns the results that a host has sent. w is nil for a node.
func sentBy(w *history.Worker, all []contract.SentResult) (sent []contract.SentResult) {
	for _, s := range all {
		if w != nil && w.Go.Process == s.Process {
			sent = append(sent, s)
		}
	}
	return sent
}

func (e *Executor) queryElsewhere(ctx context.Context, q contract.Inquiry, only releases, here error) (api.QueryAnswer, error) {
	answer, err := elsewhere(ctx, e.hosts, e.searchFor(&q.Execution, only, here), here, func(v *visit) (api.QueryAnswer, error) {
		e.address(&q.Execution, v.route)
		return e.watchedQuery(v, &q)
	})
	if errors.Is(err, errAbandoned) { // the leader does not repeat a query, so the router must, as after a lost connection
		err = fmt.Errorf("%w: %w", peer.ErrUnreachable, err)
	}
	return answer, err
}

func (e *Executor) episodeOn(v *visit, req *contract.EpisodeRequest) (episode history.Episode, err error) {
	episode, v.mark, err = steps.Episode(v.ctx, e.callOf(v.route), req, v.mark)
	switch tooLong, ok := errors.AsType[*steps.TooLongError](err); {
	case ok && tooLong.Carries:
		err = fmt.Errorf("%w where its history is; %v binds %q, but the events that it carries over cannot be sent back: %w: %d bytes, at most %d are allowed",
			contract.ErrUnbound, v.route, req.Name, peer.ErrTooLong, tooLong.Bytes, steps.MaxAnswerBytes)
	case ok:
		err = tooLargeError{tooLong}
	}
	return episode, err
}

// tooLargeError has the leader treat an episode as if it had got it, and found it too large to record.
type tooLargeError struct{ error }

// TooLarge says why.
func (e tooLargeError) TooLarge() string {
	return e.Error() + "; await something in between, or pass references to large data"
}

func (e *Executor) queryOn(v *visit, q *contract.Inquiry) (answer api.QueryAnswer, err error) {
	answer, v.mark, err = steps.Query(v.ctx, e.callOf(v.route), q, v.mark)
	return answer, err
}
