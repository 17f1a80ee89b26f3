package remotecode

import (
	"context"

	"github.com/reprise-run/reprise/cluster/internal/crashes"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/peer"
	"github.com/reprise-run/reprise/internal/steps"
	"github.com/reprise-run/reprise/partition/leader"
)

// watcher makes a call that runs code on another node, unless that code may end the node's process.
type watcher func(ctx context.Context, to peer.NodeID, run crashes.Run, call func() crashes.Result) error

// watched makes the call of a visit to a node.
func (e *Executor) watched(v *visit, run crashes.Run, call func() crashes.Result) error {
	if e.Watch == nil {
		return call().Err
	}
	return e.Watch(v.ctx, v.node, run, call)
}

func (e *Executor) watchedEpisode(v *visit, req *leader.EpisodeRequest) (episode history.Episode, err error) {
	if v.worker != nil {
		return e.episodeOnWorker(v, req)
	}
	err = e.watched(v, crashes.OfEpisode("", req), func() (r crashes.Result) {
		episode, r.Err = e.episodeOn(v, req)
		r.Outcome = crashes.OutcomeOfEpisode(episode, r.Err)
		return r
	})
	return episode, err
}

func (e *Executor) watchedQuery(v *visit, q *leader.Inquiry) (answer leader.QueryAnswer, err error) {
	if v.worker != nil {
		return e.queryOnWorker(v, q)
	}
	err = e.watched(v, crashes.OfQuery("", q), func() (r crashes.Result) {
		answer, r.Err = e.queryOn(v, q)
		r.Outcome = crashes.OutcomeOf(r.Err)
		return r
	})
	return answer, err
}

func (e *Executor) watchedOperations(v *visit, req leader.EntityRequest) (batch history.Batch, err error) {
	if v.worker != nil {
		return e.operationsOnWorker(v, req)
	}
	err = e.watched(v, crashes.OfOperations("", &req), func() (r crashes.Result) {
		batch, r.Err = steps.Operations(v.ctx, e.callOf(v.route), &req)
		r.Outcome = crashes.OutcomeOfBatch(len(req.Operations), batch, r.Err)
		return r
	})
	return batch, err
}
