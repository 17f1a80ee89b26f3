package remotecode

import (
	"context"
	"errors"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster/internal/hosts/gateway"
	"github.com/reprise-run/reprise/cluster/internal/hosts/suspects"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/internal/steps"
)

// Each step on another host goes through the warden, which sees whether code ends that host. A Go worker is less
// trusted than a node, so its answers are checked, too.

func hostOf(v *visit) suspects.Host {
	if v.worker != nil {
		return suspects.Host{GoWorker: v.worker}
	}
	return suspects.Host{Node: v.node}
}

func (e *Executor) watchedEpisode(v *visit, req *contract.EpisodeRequest) (history.Episode, error) {
	sent := req
	if v.worker != nil {
		if cannotRead(v.worker, req.Arrived) {
			return history.Episode{}, errOldWorker
		}
		sent = readableBy(v.worker, req)
	}
	episode, err := e.Cluster.Warden.Episode(v.ctx, hostOf(v), req, func() (history.Episode, error) { return e.episodeOn(v, sent) })
	switch {
	case v.worker == nil:
	case err != nil:
		err = asksNewer(err)
	default:
		err = gateway.CheckEpisode(&episode, req.Arrived[0].Time)
	}
	return episode, err
}

func (e *Executor) watchedQuery(v *visit, q *contract.Inquiry) (api.QueryAnswer, error) {
	sent := *q
	if v.worker != nil {
		sent.Execution = *readableBy(v.worker, &q.Execution)
	}
	answer, err := e.Cluster.Warden.Query(v.ctx, hostOf(v), q, func() (api.QueryAnswer, error) { return e.queryOn(v, &sent) })
	switch {
	case v.worker == nil:
	case err != nil:
		err = asksNewer(err)
	default:
		err = gateway.CheckQuery(&answer)
	}
	return answer, err
}

func (e *Executor) watchedOperations(v *visit, req contract.EntityRequest) (history.Batch, error) {
	batch, err := e.Cluster.Warden.Operations(v.ctx, hostOf(v), req, func(ctx context.Context, req contract.EntityRequest) (history.Batch, error) {
		return steps.Operations(ctx, e.callOf(v.route), &req)
	})
	switch unfit, isUnfit := errors.AsType[*history.UnfitError](err); {
	case v.worker == nil:
	case err == nil:
		err = gateway.CheckBatch(&batch, req.Now)
	case isUnfit:
		if err := gateway.CheckFailure(unfit.Failure); err != nil {
			return batch, err
		}
		unfit.Failure = unfit.Failure.Bounded()
	}
	return batch, err
}
