package remotecode

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/cluster/internal/hosts/rollout"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
)

// Operations implements [leader.EntityExecutor].
func (e *Executor) Operations(ctx context.Context, req contract.EntityRequest) (history.Batch, error) {
	older := e.olderReleases(&req)
	batch, err := e.firstThatFits(ctx, req, older)
	if weightOf(err) != int(history.UnfitSecondChoice) {
		return batch, err
	}
	req.Fit, req.Operations = history.FitFully, req.Operations[:1] // there may be better code for the next one
	batch, err = e.firstThatFits(ctx, req, older)
	if unfit, ok := errors.AsType[*history.UnfitError](err); ok && unfit.Kind == history.UnfitSecondChoice && older != nil {
		if isDelete(req.Operations[0]) { // it is meant to lose all fields, unless a bound function leaves a state
			if batch, err := e.firstThatFits(ctx, req, nil); err != nil || batch.State == nil {
				return batch, err
			}
		}
		err = &contract.OlderReleaseError{UnfitError: unfit}
	}
	return batch, err
}

func (e *Executor) olderReleases(req *contract.EntityRequest) []uint64 {
	if req.Writer == 0 || e.Cluster.Older == nil {
		return nil
	}
	return e.Cluster.Older(workOfEntity(req), req.Writer, req.Created)
}

func workOfEntity(req *contract.EntityRequest) history.Work {
	return history.Work{Hub: req.Key.Hub, Kind: history.EntityWork, Name: req.Name}
}

func isDelete(operation history.Event) bool {
	switch b := operation.Body.(type) {
	case *history.EntityOperationSignaled:
		return strings.EqualFold(b.Operation, reprise.DeleteOperation)
	case *history.EntityOperationCalled:
		return strings.EqualFold(b.Operation, reprise.DeleteOperation)
	}
	return false
}

// firstThatFits runs operations on the first host whose code fits the first of them, here if possible. If
// there is none, the error is the one that says most. The older releases must not drop fields.
func (e *Executor) firstThatFits(ctx context.Context, req contract.EntityRequest, older []uint64) (history.Batch, error) {
	return inOrder(e.Cluster.Route(rollout.Run{Work: workOfEntity(&req)}), func(only releases) (history.Batch, error) {
		return e.firstAmong(ctx, req, older, only)
	})
}

func (e *Executor) firstAmong(ctx context.Context, req contract.EntityRequest, older []uint64, only releases) (history.Batch, error) {
	release := e.Cluster.ReleaseOf(nil, e.self)
	req.Older = slices.Contains(older, release)
	batch, err := history.Batch{}, contract.ErrUnbound
	if e.mayRunOn(e.self, only) {
		batch, err = e.code.Operations(ctx, req)
	}
	if err != nil && weightOf(err) != passing {
		s := &search{work: workOfEntity(&req), only: only, nodes: e.nodesAmong(e.entities(req.Name), only)}
		batch, err = elsewhere(ctx, e.hosts, s, err, func(v *visit) (history.Batch, error) {
			release = e.Cluster.ReleaseOf(v.worker, v.node)
			req.Older = slices.Contains(older, release)
			return e.watchedOperations(v, req)
		})
	}
	batch.Writer = release
	return batch, err
}
