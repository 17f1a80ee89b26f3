package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/examples/agent/model"
)

var (
	Agent = reprise.NewOrchestrator[string, string]("agent")
	Ask   = reprise.NewActivity[[]model.Message, model.Message]("agent.ask", reprise.NoEffect(), reprise.Uses(Provider), retry, timeout)

	// Tools are what the model may call. Only those in Harmless run without an approval.
	Tools    = map[string]reprise.Activity[string, string]{"find_order": FindOrder, "refund": Refund}
	Harmless = map[string]bool{"find_order": true}

	// Runs lets each tenant have three requests at a time. Twenty more may wait.
	Runs = reprise.NewQueue("agent.runs", reprise.PerKey(3), reprise.MaxWaiting(20))
	// Provider keeps all tenants together below the provider's ten calls a second.
	Provider = reprise.NewLimiter("model", reprise.AtMost(9, time.Second))
	// Output is what the page shows.
	Output = reprise.NewStream[Part]("output")

	retry   = reprise.Retry(8, time.Second)
	timeout = reprise.Timeout(2 * time.Minute)
)

const (
	maxSteps     = 20
	approvalTime = time.Hour
)

// Part is a piece of the output.
type Part struct {
	Kind string `json:"kind"` // question, text, approval, decision or tool
	Text string `json:"text"`
	ID   string `json:"id,omitempty"` // of an approval and its decision
}

// Decided is a person's answer to one approval. A second click cannot approve the next call.
func Decided(id string) reprise.Event[bool] {
	return reprise.NewEvent[bool]("decided " + id)
}

// agent asks the model, and runs the tools that it calls, until it has an answer.
func agent(o *reprise.Orchestration, question string) (string, error) {
	if err := Output.Publish(o, Part{Kind: "question", Text: question}); err != nil {
		return "", err
	}
	conversation := []model.Message{{Role: "user", Text: question}}
	for range maxSteps {
		answer, err := Ask.Call(o, conversation)
		if err != nil || len(answer.Calls) == 0 {
			return answer.Text, err
		}
		conversation = append(conversation, answer)
		for _, call := range answer.Calls {
			result, err := use(o, call)
			if errors.Is(err, reprise.ErrCanceled) || errors.Is(err, reprise.ErrOutcomeUnknown) && !Harmless[call.Tool] {
				return "", err // the model would take it for "nothing has happened"
			}
			if err != nil {
				result = "Error: " + err.Error() // the model decides what to do about it
			}
			conversation = append(conversation, model.Message{Role: "tool", Text: result})
			if err := Output.Publish(o, Part{Kind: "tool", Text: call.String() + " → " + result}); err != nil {
				return "", err
			}
		}
	}
	return "", fmt.Errorf("no answer after %d steps", maxSteps)
}

// use runs a tool, if it is harmless or a person approves.
func use(o *reprise.Orchestration, call model.Call) (result string, err error) {
	tool, ok := Tools[call.Tool]
	if !ok {
		return "", fmt.Errorf("there is no tool %q", call.Tool)
	}
	if !Harmless[call.Tool] {
		o.WithoutPlace(func() { err = approve(o, call) }) // meanwhile, the tenant's next request runs
		if err != nil {
			return "", err
		}
	}
	return tool.Call(o, call.Input)
}

// approve asks a person, and returns nil if the answer is yes.
func approve(o *reprise.Orchestration, call model.Call) error {
	id := o.NewID()
	if err := Output.Publish(o, Part{Kind: "approval", Text: call.String(), ID: id}); err != nil {
		return err
	}
	yes, err := reprise.WithTimeout(o, approvalTime, Decided(id).Receive(o))
	if errors.Is(err, reprise.ErrTimeout) {
		err = errors.New("nobody has approved it in time")
	} else if err == nil && !yes {
		err = errors.New("a person has refused it")
	}
	return errors.Join(err, Output.Publish(o, Part{Kind: "decision", ID: id}))
}

// ask calls the model and streams its text. If the attempt fails, Reprise takes that text back.
func ask(ctx context.Context, llm model.Client, conversation []model.Message) (model.Message, error) {
	answer, err := llm.Complete(ctx, conversation, func(text string) error {
		return Output.Write(ctx, Part{Kind: "text", Text: text})
	})
	if busy, ok := errors.AsType[*model.Busy](err); ok {
		return answer, reprise.HoldAll(err, busy.RetryAfter) // all tenants wait, on all nodes
	}
	return answer, err
}

func register(llm model.Client, s *shop) *reprise.Registry {
	r := reprise.NewRegistry()
	reprise.Bind(r, Agent, agent)
	reprise.Bind(r, Ask, func(ctx context.Context, c []model.Message) (model.Message, error) { return ask(ctx, llm, c) })
	reprise.Bind(r, FindOrder, s.findOrder)
	reprise.Bind(r, Refund, s.refund)
	return r
}
