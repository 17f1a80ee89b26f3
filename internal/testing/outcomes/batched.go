//go:build long

package outcomes

import (
	"context"
	"errors"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
)

var (
	batched    = reprise.NewOrchestrator[string, reprise.BatchReport]("batched")
	listCalls  = reprise.NewActivity[callCursor, reprise.Page[call, callCursor]]("batched.list", reprise.NoEffect())
	actInChild = reprise.NewOrchestrator[call, receipt]("batched.item")
)

type callCursor struct {
	Program string
	Step    int
}

// batched pays each step of its program as an item.
func (c code) batched(o *reprise.Orchestration, name string) (reprise.BatchReport, error) {
	program := c.order(name).program
	var each reprise.ItemStep[call] = act
	if program.has(ByChild) {
		each = actInChild
	}
	return reprise.Batch(o, listCalls, each, reprise.Limit(1+program.Number%3), reprise.From(callCursor{Program: name}), reprise.Tolerate(program.Number%2))
}

// listCalls returns two steps on each page.
func (c code) listCalls(_ context.Context, at callCursor) (page reprise.Page[call, callCursor], _ error) {
	steps := c.order(at.Program).program.Steps
	for _, s := range steps[at.Step:min(at.Step+2, len(steps))] {
		c.at(Reached, s.Path)
		page.Items = append(page.Items, call{Path: s.Path})
	}
	if at.Step += 2; at.Step < len(steps) {
		page.Next = at
	}
	return page, nil
}

type batchScene struct{ *order }

// play repairs the service after the first end of the batch, and rewinds its run, however that has ended.
func (o batchScene) play(ctx context.Context, e *evidence) error {
	h, err := client.Run(ctx, o.client, batched, o.name, client.WithID(o.currentRoot()))
	if err != nil || !o.await() {
		return err
	}
	in, err := o.client.Status(ctx, h.ID())
	if err != nil {
		return err
	}
	if in.Status != history.Completed {
		o.ledger.setLife(1)
		var undone history.Undone
		if in.Status != history.Failed {
			undone = undone.AllowRepeats() // takes the cancellation back; the judge forgives nothing for it
		}
		err = o.client.RewindWith(ctx, h.ID(), client.RewindOptions{Reason: "repaired", Undone: undone})
		if o.tolerate("rewind", err); err == nil {
			o.meet(Rewind)
			e.repairs = append(e.repairs, Rewind)
		}
	}
	o.settle(e, judge.batch)
	return nil
}

// batch checks that no item acts twice, that a run which has completed has done all but the tolerated one, and that
// only a service or an operator keeps it from that.
func (j judge) batch() {
	end := j.runs[j.root]
	var missing []string
	for _, s := range j.program.Steps {
		if n := count(j.effects, func(f effect) bool { return f.Path == s.Path }); n > 1 {
			j.complain(callActsOnce, "%s has %d effects", s.Path, n)
		} else if n == 0 && end.Status == history.Completed {
			missing = append(missing, s.Path)
			if count(j.requests, func(q request) bool { return q.Path == s.Path }) == 0 {
				j.complain(successIsReal, "%s has completed, and %s was never tried", end.ID, s.Path)
			}
		}
	}
	if len(missing) > j.program.Number%2 {
		j.complain(successIsReal, "%s has completed, and %v have no effect", end.ID, missing)
	}
	refused := count(j.requests, func(q request) bool { return q.life > 0 && errors.Is(q.err, errRefused) }) > 0
	if end.Status != history.Completed && !refused && !overlap(j.met, features{Cancel, Terminate}) {
		j.complain(errorIsAskedFor, "%s is %v: %v", end.ID, end.Status, reprise.ErrorOf(reprise.JSON, end.Failure))
	}
}
