package remotecode

import (
	"context"
	"errors"
	"fmt"

	"github.com/vmihailenco/msgpack/v5"

	"github.com/reprise-run/reprise/cluster/internal/crashes"
	"github.com/reprise-run/reprise/cluster/internal/gateway"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/pack"
	"github.com/reprise-run/reprise/internal/steps"
	"github.com/reprise-run/reprise/internal/workerwire"
	"github.com/reprise-run/reprise/partition/leader"
)

// A Go worker is less trusted than a node, and has no disk for notes about its own death. So the leader's node checks
// its answers, and sees whether code ends it.

func (e *Executor) episodeOnWorker(v *visit, req *leader.EpisodeRequest) (episode history.Episode, err error) {
	if cannotRead(v.worker, req.Arrived) {
		return episode, errOldWorker
	}
	err = e.Cluster.Guard.OnGoWorker(v.ctx, v.worker, crashes.OfEpisode("", req), func(bool) (r crashes.Result) {
		episode, r.Err = e.episodeOn(v, readableBy(v.worker, req))
		r.Err = asksNewer(r.Err)
		if r.Outcome = crashes.OutcomeOfEpisode(episode, r.Err); r.Err == nil {
			r.Err = gateway.CheckEpisode(&episode, req.Arrived[0].Time)
		}
		return r
	})
	return episode, err
}

func (e *Executor) queryOnWorker(v *visit, q *leader.Inquiry) (answer leader.QueryAnswer, err error) {
	err = e.Cluster.Guard.OnGoWorker(v.ctx, v.worker, crashes.OfQuery("", q), func(bool) (r crashes.Result) {
		asked := *q
		asked.Execution = *readableBy(v.worker, &q.Execution)
		answer, r.Err = e.queryOn(v, &asked)
		r.Err = asksNewer(r.Err)
		if r.Outcome = crashes.OutcomeOf(r.Err); r.Err == nil {
			r.Err = gateway.CheckQuery(&answer)
		}
		return r
	})
	return answer, err
}

// operationsOnWorker gives a suspect only its first operation; see [crashes.Guard.Operations].
func (e *Executor) operationsOnWorker(v *visit, req leader.EntityRequest) (batch history.Batch, err error) {
	err = e.Cluster.Guard.OnGoWorker(v.ctx, v.worker, crashes.OfOperations("", &req), func(alone bool) (r crashes.Result) {
		asked := len(req.Operations)
		if alone {
			req.Operations = req.Operations[:min(asked, 1)]
		}
		batch, r.Err = steps.Operations(v.ctx, e.callOf(v.route), &req)
		if r.Outcome = crashes.OutcomeOfBatch(asked, batch, r.Err); r.Err == nil {
			r.Err = gateway.CheckBatch(&batch, req.Now)
		} else if unfit, ok := errors.AsType[*history.UnfitError](r.Err); ok {
			if err := gateway.CheckFailure(unfit.Failure); err != nil {
				r.Err = err
			} else {
				unfit.Failure = unfit.Failure.Bounded()
			}
		}
		return r
	})
	return batch, err
}

// withheld returns [leader.ErrWithheld] instead of err if the only code for a step waits for the preflight of workers.
func (hs *hosts) withheld(s *search, err error) error {
	if len(s.tried) == 0 && errors.Is(err, leader.ErrUnbound) && weightOf(err) == 0 && hs.cluster.Withheld != nil && hs.cluster.Withheld(s.work) {
		return leader.ErrWithheld
	}
	return err
}

// harmlessBytes is the size up to which an answer cannot take much memory, however it is decoded.
const harmlessBytes = 1 << 20

// shapeChecked refuses the answers of a worker that are not safe to decode.
func shapeChecked(call steps.Call) steps.Call {
	return func(ctx context.Context, method string, body []byte) ([]byte, error) {
		answer, err := call(ctx, method, body)
		if err != nil || len(answer) == 0 {
			return answer, err
		}
		if err = workerwire.CheckShape(answer); err == nil && len(answer) > harmlessBytes {
			err = checkRecords(answer)
		}
		if err != nil {
			return nil, fmt.Errorf("decode the worker's answer to %s: %w", method, err)
		}
		return answer, nil
	}
}

// checkRecords checks the encoded events within a [steps.Answer] or a [steps.OperationsAnswer].
func checkRecords(answer []byte) error {
	var a struct{ Episode, Results, Decided []byte }
	if err := msgpack.Unmarshal(answer, &a); err != nil {
		return err
	}
	a.Episode = history.EpisodeRecord(a.Episode)
	records := [][]byte{a.Episode, a.Results, a.Decided}
	const carriedField = 4 // see [history.EncodeEpisode]; the decisions come first
	for r, field := pack.NewReader(a.Episode), 0; field <= carriedField && r.Next(); field++ {
		if field == 0 || field == carriedField {
			records = append(records, r.Binary())
		} else {
			r.Skip()
		}
	}
	for _, record := range records {
		if err := workerwire.CheckRecord(record); err != nil {
			return err
		}
	}
	return nil
}
