package leader

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/partition"
)

const (
	// maxWaitingQueries bounds the queries of one instance that wait.
	maxWaitingQueries = 256
	// maxReplayedEvents is the longest history of an ended instance that is replayed for a query.
	maxReplayedEvents = 100_000
)

// Query asks an orchestration a question. The orchestration first takes the messages that are
// there already, and answers from its newest committed state when no episode runs. The answer is
// linearizable.
//
// Errors: [api.ErrNotFound], [contract.ErrUnbound], [contract.ErrNoHandler], and those of all reads. If the code does
// not fit the history, the error is an [contract.ErrNoHandler], too.
func (l *Leader) Query(ctx context.Context, req api.QueryRequest) (api.QueryAnswer, error) {
	if err := l.loop.cfg.validateQuestion(req.Instance, req.Name, req.Input); err != nil {
		return api.QueryAnswer{}, err
	}
	if err := l.loop.readers.confirm(ctx); err != nil {
		return api.QueryAnswer{}, err
	}
	q := &query{QueryRequest: req, ctx: ctx, done: make(chan queryOutcome, 1)}
	o, err := askLoop(ctx, l, q, q.done)
	if err != nil {
		return api.QueryAnswer{}, err
	}
	return o.answer, o.err
}

// query is an input: a query that waits for its instance.
type query struct {
	api.QueryRequest
	ctx  context.Context
	done chan queryOutcome // capacity 1
	// behind is above the numbers of the messages that were in the inbox when it came.
	behind uint64
}

type queryOutcome struct {
	answer api.QueryAnswer
	err    error
}

func (q *query) refuse(err error) { q.done <- queryOutcome{err: err} }

func (q *query) fail() { q.refuse(api.ErrNotLeading) }

func (q *query) handle(l *loop) error {
	if q.ctx.Err() != nil {
		return nil
	}
	in, err := l.instances.load(q.Instance)
	if err != nil {
		return err
	}
	if in.record == nil {
		l.whenCommitted(func() { q.refuse(api.ErrNotFound) })
		return nil
	}
	if err := q.Run.Check(in.record.StartedAs()); err != nil {
		l.whenCommitted(func() { q.refuse(err) })
		return nil
	}
	if l.stillPaused() {
		q.refuse(api.ErrPaused)
		return nil
	}
	if l.holdsTurns() {
		q.refuse(api.ErrFrozen)
		return nil
	}
	if in.stuck() {
		q.refuse(errStuck)
		return nil
	}
	in.queries = slices.DeleteFunc(in.queries, func(old *query) bool { return old.ctx.Err() != nil })
	if len(in.queries) >= maxWaitingQueries {
		q.refuse(api.ErrOverloaded)
		return nil
	}
	in.queries, q.behind = append(in.queries, q), in.record.NextMessage
	if in.inLine { // messages may have come since the last turn
		in.queriesFirst = false
	}
	l.instances.queue(in)
	return nil
}

// deferQueries is called after a turn. Another one comes first if it has left messages that are older than the queries.
func (in *loadedInstance) deferQueries() {
	if len(in.queries) > 0 && len(in.messages) > 0 && in.messages[0].Number != 0 && in.messages[0].Number < in.queries[0].behind {
		in.queriesFirst = false
	}
}

// refuseQueries refuses all waiting queries of an instance.
func (in *loadedInstance) refuseQueries(why error) {
	for _, q := range in.queries {
		q.refuse(why)
	}
	in.queries, in.queriesFirst = nil, false
}

// startQueries starts to answer the queries of an instance. It returns false if there are none, or
// if the instance should have a turn first.
func (ep *episodes) startQueries(in *loadedInstance) bool {
	if len(in.queries) == 0 || ep.instances.loaded[in.ref] != in || in.job != nil || in.record == nil {
		return false
	}
	hasNoTurns := in.record.Status.Ended() || in.record.IsHeld() || in.record.StartArmed
	switch {
	case in.record.Place.IsWaking() && !in.record.IsSuspended(): // they must see the messages that have woken it
		in.queriesFirst = false
		return true // the grant, or its end, queues the instance again
	case !hasNoTurns && (!in.queriesFirst || in.record.Episodes == 0 || in.paused() && in.justPaused) && (len(in.messages) > 0 || in.record.Stored > 0):
		in.queriesFirst, in.wantsTurn = true, true
		return false
	case in.unapplied > 0:
		return true // when the last turn is applied, the instance is queued again
	}
	queries := in.queries
	in.queries, in.queriesFirst = nil, false
	err := whyNotQueried(in.record)
	if err == nil && len(ep.slowNames) > 0 && !ep.mayRun(queriesOf(ep.codeOf(in, in.record.Name))) {
		err = fmt.Errorf("%w: too many queries of %q get no answer", api.ErrOverloaded, in.record.Name)
	}
	if err != nil {
		for _, q := range queries {
			ep.whenCommitted(func() { q.refuse(err) })
		}
		ep.afterQueries(in)
		return true
	}
	j := &job{queries: queries, request: contract.EpisodeRequest{
		Key: ep.instances.key(in), Name: in.record.Name, Version: in.record.Version, Episodes: in.record.Episodes, Worker: in.record.Worker,
		Origin: originOf(in.record),
	}}
	ep.memoryLines.passGrant(j)
	ep.offerHistory(in, j)
	ep.launch(in, j)
	return true
}

// whyNotQueried returns why an instance cannot answer queries now; nil if it can.
func whyNotQueried(r *partition.Record) error {
	switch {
	case r.Episodes == 0 && r.Parked.Cause == partition.Unbound && r.Version != "":
		return fmt.Errorf("%w %q in version %q", contract.ErrUnbound, r.Name, r.Version)
	case r.Episodes == 0 && r.Parked.Cause == partition.Unbound:
		return fmt.Errorf("%w %q", contract.ErrUnbound, r.Name)
	case r.Episodes == 0:
		return fmt.Errorf("%w: it has not begun", contract.ErrNoHandler)
	case r.Status.Ended() && r.Events > maxReplayedEvents:
		return fmt.Errorf("%w: it has ended with a history of %d events; at most %d are replayed for a query", contract.ErrNoHandler, r.Events, maxReplayedEvents)
	}
	return nil
}

// answerQueries answers the queries of a job. It runs beside the loop. If there is no memory for a replay,
// it leaves the rest of them in the job.
func (j *job) answerQueries(ep *episodes) {
	for i, q := range j.queries {
		ctx, cancel := context.WithCancel(q.ctx)
		stop := context.AfterFunc(ep.ctx, cancel)
		answer, err := ep.cfg.Executor.Query(ctx, contract.Inquiry{Execution: j.request, Query: q.Name, Input: q.Input})
		stop()
		cancel()
		if _, lacks := j.claim.lacks(); lacks {
			j.unanswered = j.queries[i:]
			return
		}
		var mismatch *history.NondeterminismError
		switch {
		case err != nil && ep.ctx.Err() != nil:
			err = api.ErrNotLeading
		case errors.As(err, &mismatch):
			err = fmt.Errorf("%w: its code does not fit its history: %w", contract.ErrNoHandler, err)
		case errors.Is(err, contract.ErrNoMemory):
			err = fmt.Errorf("%w now: %w", contract.ErrNoHandler, err)
		}
		q.done <- queryOutcome{answer, err}
	}
}

// finishQueries is called when a job of queries has ended.
func (ep *episodes) finishQueries(in *loadedInstance, j *job) error {
	if len(j.unanswered) == 0 {
		ep.afterQueries(in)
		return nil
	}
	in.queries, in.queriesFirst = slices.Concat(j.unanswered, in.queries), len(in.queries) == 0
	return ep.memoryLines.wait(in, j)
}

// afterQueries queues an instance again if there is more to do.
func (ep *episodes) afterQueries(in *loadedInstance) {
	if in.needsMessages() && !in.record.IsHeld() {
		in.wantsTurn = true
	}
	if in.wantsTurn || len(in.queries) > 0 {
		ep.instances.queue(in)
	}
	ep.instances.checkIdle(in)
}
