package console

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
)

// The parameters "action" of the dialogs that ask the code of an orchestration.
const queryAction, updateAction = "query", "update"

// namesPatience is how long a dialog waits for the names that the code handles.
const namesPatience = 3 * time.Second

// planAsk plans a query or an update.
func planAsk(ctx context.Context, v *visit) (*plan, error) {
	action, name := v.Get("action"), v.Get("name")
	p := &plan{Verb: capital(action), Subject: v.Get("id"), Back: v.Of(v.id()), Asked: action, reads: action == queryAction}
	in, err := v.client.Status(ctx, v.id())
	if err != nil {
		return nil, err
	}
	if p.Asks = name == ""; p.Asks {
		p.Fields = []field{{"name", "Name of the " + action, ""}}
		p.offerHandlers(ctx, v)
		return p, nil
	}
	p.Verb, p.Fields = fmt.Sprintf("%s %q", p.Verb, name), []field{{"data", "Input, as JSON (optional)", ""}}
	p.Variant = &link{"Another " + action, v.To("act", "action", action, "id", v.id())}
	if p.reads {
		p.Consequences = []string{"The code answers from its newest state. Nothing changes."}
		p.do = func() (string, error) {
			result, failure, err := v.client.AskQuery(ctx, v.id(), name, v.data())
			return p.answered(result, failure, err)
		}
		return p, nil
	}
	p.Seen, p.Consequences = iso(in.Created), []string{"The code does the update once, unless its check refuses it. Then you see the reply."}
	p.do = func() (string, error) {
		reply, err := v.client.AskUpdate(ctx, v.id(), name, v.data())
		p.Refused = reply.Refused
		return p.answered(reply.Result, reply.Failure, err)
	}
	return p, nil
}

func (p *plan) answered(result history.Payload, failure *history.Failure, err error) (string, error) {
	if err == nil {
		p.Outcome = &history.OperationResult{Result: result, Failure: failure}
	}
	return p.Back, err
}

// offerHandlers lists the names that the code handles. A person can type one if it does not tell them.
func (p *plan) offerHandlers(ctx context.Context, v *visit) {
	ctx, cancel := context.WithTimeout(ctx, namesPatience)
	defer cancel()
	stack, err := v.client.Stack(ctx, v.id())
	names := stack.Updates
	if p.reads {
		names = stack.Queries
	}
	for _, name := range names[:min(len(names), pageRows)] {
		p.Choices = append(p.Choices, link{name, v.With("name", name)})
	}
	switch {
	case errors.Is(err, client.ErrNoHandler):
		p.Consequences = []string{"Its code does not tell which names it handles."}
	case err != nil:
		p.Consequences = []string{"The names that it handles are not known. " + sentence(err.Error())}
	case len(names) == 0:
		p.Consequences = []string{fmt.Sprintf("Its code handles no %s now.", p.Asked)}
	}
}
