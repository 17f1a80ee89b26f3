package console

import (
	"context"
	"slices"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/actions"
)

// instance answers: what happened, why does it not move, what can I do?
type instance struct {
	client.Instance
	Why     *explanation // nil: it has ended
	Actions []offer
	Streams *streamsPane // nil: it has none
	Batches *batchesPane // likewise
	// Past reads the timeline or the history. The template calls it after the browser has got the rest, so
	// that the actions never wait for a long history.
	Past func() *past
}

// offer is an action, and why it is not possible.
type offer struct {
	Action  history.Action
	Refusal string
}

func loadInstance(ctx context.Context, v *visit) (any, error) {
	in, err := v.client.Status(ctx, v.id())
	if err != nil {
		return nil, err
	}
	if e := v.execution(); slices.ContainsFunc(in.Earlier, func(old history.EarlierExecution) bool { return old.ID == e }) {
		old, err := v.client.StatusOf(ctx, in.ID, e)
		return instance{Instance: old, Past: func() *past { return v.pastOf(ctx, old) }}, err
	}
	refusals, err := v.client.Refusals(ctx, in.ID)
	if err != nil {
		return nil, err
	}
	view := instance{Instance: in, Past: func() *past { return v.pastOf(ctx, in) }}
	for _, a := range actions.Table {
		if action := history.Action(a.Name); !a.Activities && (!a.OnlyParked || slices.ContainsFunc(in.Causes, history.Cause.MayLetFail)) {
			view.Actions = append(view.Actions, offer{action, refusals[action]})
		}
	}
	if view.Streams, err = loadStreams(ctx, v); err != nil {
		return nil, err
	}
	view.Batches = loadBatches(ctx, v)
	if !in.Status.Ended() {
		view.Why, err = explain(ctx, v)
	}
	return view, err
}

// Children returns the filter for its children.
func (in instance) Children() client.Filter { return childrenOf(in.Instance) }

// NextIfEarlier returns the successor of an earlier execution, unless that is the current one, whose page names none.
func (in instance) NextIfEarlier() history.ExecutionID {
	next := in.AsEarlier().Next
	if !slices.ContainsFunc(in.Earlier, func(e history.EarlierExecution) bool { return e.ID == next }) {
		return ""
	}
	return next
}

// Origins returns the first parts of its failure that say where it happened.
func (in instance) Origins() (all []*history.Failure) {
	for f := range in.Failure.All() {
		if (f.Activity != nil || f.Stack != "") && len(all) < 5 {
			all = append(all, f)
		}
	}
	return all
}
