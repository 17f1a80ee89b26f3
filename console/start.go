package console

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/ended"
	"github.com/reprise-run/reprise/internal/parse"
)

// startAction is the parameter "action" of the dialog that starts an orchestration.
const startAction = "start"

// planStart plans the start of an orchestration.
func planStart(ctx context.Context, v *visit) *plan {
	p := &plan{
		Verb: "Start", Subject: fmt.Sprintf("An orchestration in the task hub %s", v.Hub()), Back: v.To("instances"),
		Fields: []field{
			{"name", "Name of the orchestration", "order.place"},
			{"id", "ID (optional)", "a random one"},
			{"data", "Input, as JSON (optional)", `{"item": "lamp"}`},
			{"event", "Event to raise with the start (optional)", "added"},
			{"eventData", "Data of the event, as JSON (optional)", `{"count": 2}`},
			{"replace", "With an event: replace an ended run that has this status (optional)", "Completed"},
		},
	}
	p.Consequences = []string{
		"If no node or worker runs the name, the instance waits for one that does.",
		"To run one activity as a job, put \"activity:\" before its name.",
		"With an event, an open run that has the ID gets the event, and nothing is started. An event needs an ID.",
		"To replace a run deletes its history, its failure, and the events that it has not handled. Rewind a failed run instead.",
	}
	p.do = func() (string, error) { return start(ctx, v) }
	return p
}

// start starts an orchestration, and returns its page.
func start(ctx context.Context, v *visit) (string, error) {
	name, id := strings.TrimSpace(v.Get("name")), history.InstanceID(strings.TrimSpace(v.Get("id")))
	if name == "" {
		return "", badInput("the name of the orchestration is empty")
	}
	generated := id == ""
	event, data := strings.TrimSpace(v.Get("event")), strings.TrimSpace(v.Get("eventData"))
	if generated {
		id = history.InstanceID(v.form.content(v.query))
	}
	if replace := parse.List(v.Get("replace")); event != "" || data != "" || len(replace) > 0 {
		if event == "" {
			return "", badInput("the name of the event is empty")
		}
		if generated {
			return "", badInput("an event needs the ID of its instance")
		}
		return v.Of(id), startAndRaise(ctx, v.client, name, v.data(), id, event, data, replace)
	}
	_, err := v.client.Start(ctx, name, v.data(), client.WithID(id))
	if errors.Is(err, client.ErrAlreadyRan) {
		err = inputError{err}
	} else if errors.Is(err, client.ErrExists) {
		err = badInput("nothing was started, because the instance %q exists already. Search for it, or choose another ID", id)
	}
	return v.Of(id), err
}

func startAndRaise(ctx context.Context, c *client.Client, name string, input history.Payload, id history.InstanceID, event, text string, replace []string) error {
	opts := []client.StartOption{client.StartOnce(id), client.WithID(id)}
	for _, word := range replace {
		status, err := history.ParseStatus(word)
		if err != nil {
			return inputError{err}
		}
		opts = append(opts, client.ReplaceExisting(status))
	}
	var data history.Payload
	if text != "" {
		if data = history.Payload(text); !json.Valid(data) {
			return badInput("the data of the event is not JSON")
		}
	}
	_, _, err := c.StartAndRaise(ctx, name, input, event, data, opts...)
	if errors.Is(err, client.ErrOtherOrchestrator) || errors.Is(err, client.ErrAlreadyRan) {
		return inputError{err}
	}
	if old := new(client.ExistsError); errors.As(err, &old) {
		advice := ended.Advice(old.Instance.Status, "Rewind on its page", fmt.Sprintf("%q in the last field", old.Instance.Status))
		return badInput("nothing was done, because the instance %q has ended: %s", id, advice)
	}
	return err
}
