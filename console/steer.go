package console

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/actions"
)

// verb returns the name of an action for people.
func verb(action history.Action) string {
	if action == history.Raise {
		return "Raise event"
	}
	return capital(strings.ReplaceAll(string(action), "-", " "))
}

// planChange begins the plan of a change, for one orchestration or for many.
func planChange(v *visit, subject, back string) (*plan, history.Change) {
	change := history.Change{Action: history.Action(v.Get("action")), Reason: v.Get("reason")}
	action := actions.Of(change.Action)
	p := &plan{Verb: verb(change.Action), Subject: subject, Back: back, Fields: only(action.Reason, reasonField)}
	p.Danger, p.needs = action.Danger, api.NeedOf(change.Action)
	variant := func(parameter, on, off string) bool {
		if v.Get(parameter) == "" {
			p.Variant = &link{on, v.With(parameter, "yes")}
			return false
		}
		p.Variant = &link{off, v.With(parameter, "")}
		return true
	}
	switch {
	case action.Event:
		change.Event, change.Data, p.Fields = v.Get("event"), history.JSONPayload(v.data()), []field{dataField}
		if p.Asks = change.Event == ""; p.Asks {
			p.Fields = []field{{"event", "Name of the event", "approved"}}
		} else {
			p.Verb = fmt.Sprintf("Raise %q", change.Event)
		}
	case action.Family:
		if change.WithoutChildren = variant("without-children", "Leave the children out", "Include the children"); change.WithoutChildren {
			p.Verb += " without children"
		}
		change = change.WithDefaults()
	case action.Recursive:
		if change.Recursive = variant("recursive", "Include the children", "Leave the children out"); change.Recursive {
			p.Verb += " with children"
		}
	case action.NewIDs:
		if change.NewIDs = variant("new-id", "Use a new ID, and keep the old run", "Use the same ID"); change.NewIDs {
			p.Verb += " under a new ID"
		}
	}
	if action.Rewinds {
		p.readRewind(v, &change)
	}
	return p, change
}

// planInstance plans a change of one orchestration.
func planInstance(ctx context.Context, v *visit) (*plan, error) {
	if _, err := v.readGuard(); err != nil {
		return nil, inputError{err}
	}
	p, change := planChange(v, v.Get("id"), v.Of(v.id()))
	if p.Asks {
		return p, nil
	}
	in, err := v.client.Status(ctx, v.id())
	if err != nil {
		return nil, err
	}
	p.Seen = iso(in.Created) // another instance may get its ID
	if in.Status.Ended() {   // it may run and end again, with other consequences
		p.Seen = string(in.Execution)
	}
	p.do = func() (string, error) {
		to, err := carryOut(ctx, v, change)
		if p.Top != "" { // the child looks as before until that run calls it again
			to = v.Of(p.Top)
		}
		return to, err
	}
	p.Preview, err = v.client.Preview(ctx, in.ID, change)
	if err == nil && actions.Of(change.Action).Rewinds {
		p.showRewind(v, change)
	}
	return p, err
}

// carryOut changes one orchestration, and returns the page that shows the effect.
func carryOut(ctx context.Context, v *visit, change history.Change) (to string, err error) {
	c, id := v.client, v.id()
	switch change.Action {
	case history.Raise:
		err = c.RaiseEvent(ctx, id, change.Event, history.Payload(change.Data))
	case history.Suspend:
		err = c.Suspend(ctx, id, change.Reason, only(change.WithoutChildren, client.WithoutChildren())...)
	case history.Resume:
		err = c.Resume(ctx, id, change.Reason)
	case history.LetFail:
		err = c.LetFail(ctx, id)
	case history.Cancel:
		err = client.Cancel(ctx, c, id, client.Reason(change.Reason))
	case history.Terminate:
		var reason history.Payload
		if change.Reason != "" {
			reason, _ = json.Marshal(change.Reason) // a string always has a JSON form
		}
		err = c.Terminate(ctx, id, reason, only(change.WithoutChildren, client.WithoutChildren())...)
	case history.Rewind:
		err = c.RewindWith(ctx, id, client.RewindOptions{Reason: change.Reason, Undone: change.Undone, Guard: change.Guard})
	case history.Restart:
		id, err = c.Restart(ctx, id, append(only(change.NewIDs, client.AsNew("")), only(change.Undone.AllowsRepeats(), client.AllowRepeats())...)...)
	case history.Fork:
		var fork client.Forked
		fork, err = c.ForkWith(ctx, id, 0, client.ForkOptions{Undone: change.Undone, Guard: change.Guard})
		id = fork.ID
	case history.Purge:
		_, err = c.Purge(ctx, id, only(change.Recursive, client.WithChildren())...)
		return v.To("instances"), err
	default:
		err = badInput("there is no action %q", change.Action)
	}
	return v.Of(id), err
}

// only returns an option if it is wanted.
func only[Option any](wanted bool, option Option) []Option {
	if !wanted {
		return nil
	}
	return []Option{option}
}

func planRetry(ctx context.Context, v *visit) (*plan, error) {
	task, err := v.number("task")
	if err != nil {
		return nil, err
	}
	p := &plan{Verb: "Retry now", Subject: v.Get("id"), Back: v.Of(v.id())}
	p.do = func() (string, error) { return p.Back, v.client.RetryNow(ctx, v.id(), int32(task)) }
	p.Preview, err = v.client.PreviewRetry(ctx, v.id(), int32(task))
	return p, err
}
