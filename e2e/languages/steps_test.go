//go:build long

package languages

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"time"

	"github.com/reprise-run/reprise"
)

// The descriptors and activities that the scenarios in Go share.
var (
	errDeclined = reprise.NewError("declined", "it was declined")

	work     = reprise.NewActivity[string, string]("work")
	stubborn = reprise.NewActivity[string, string]("stubborn")
	undo     = reprise.NewActivity[string, string]("undo")
	refund   = reprise.NewActivity[reprise.Undo[string, string], string]("refund")
	pages    = reprise.NewActivity[int, reprise.Page[string, int]]("list")
	resume   = reprise.NewActivity[reprise.None, string]("resume", reprise.Retry(2, 10*time.Millisecond), reprise.HeartbeatTimeout(time.Minute))
	speak    = reprise.NewActivity[reprise.None, string]("speak", reprise.Retry(2, 10*time.Millisecond))
	double   = reprise.NewActivity[string, string]("double")

	child = reprise.NewOrchestrator[string, string]("child")

	yes   = reprise.NewEvent[string]("yes")
	no    = reprise.NewEvent[string]("no")
	words = reprise.NewStream[string]("words")

	account = reprise.NewEntity[int]("account")
	add     = reprise.NewOperation[int, int](account, "add")
	tell    = reprise.NewOperation[string, reprise.None](account, "tell")
)

type orchestration = *reprise.Orchestration

// bindScenario binds an orchestrator without an input.
func bindScenario(r *reprise.Registry, name string, fn func(orchestration) (string, error)) reprise.Orchestrator[reprise.None, string] {
	d := reprise.NewOrchestrator[reprise.None, string](name)
	reprise.Bind(r, d, func(o orchestration, _ reprise.None) (string, error) { return fn(o) })
	return d
}

func bindSteps(r *reprise.Registry, ledgerAddress string) {
	effect := func(ctx context.Context, step string) (string, error) {
		attempt := reprise.Attempt(ctx)
		query := url.Values{"hub": {string(attempt.TaskHub)}, "run": {string(attempt.Instance)}, "step": {step}, "key": {attempt.Key}}
		request, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+ledgerAddress+"/?"+query.Encode(), nil)
		if err != nil {
			return "", err
		}
		response, err := http.DefaultClient.Do(request)
		if err != nil {
			return "", err
		}
		defer response.Body.Close()
		switch outcome(response.StatusCode) {
		case succeeds:
			return step, nil
		case declines:
			return "", errDeclined
		}
		return "", errors.New("the ledger is in trouble")
	}
	reprise.Bind(r, work, effect)
	reprise.Bind(r, stubborn, func(ctx context.Context, step string) (string, error) {
		return effect(context.WithoutCancel(ctx), step)
	})
	reprise.Bind(r, undo, func(ctx context.Context, step string) (string, error) { return effect(ctx, "undo-"+step) })
	reprise.Bind(r, refund, func(ctx context.Context, step reprise.Undo[string, string]) (string, error) {
		return effect(ctx, "refund-"+step.Output)
	})
	reprise.Bind(r, pages, func(_ context.Context, page int) (reprise.Page[string, int], error) {
		return []reprise.Page[string, int]{{Items: []string{"a", "b"}, Next: 1}, {Items: []string{"c"}}}[page], nil
	})
	reprise.Bind(r, double, func(_ context.Context, text string) (string, error) { return text + text, nil })
	reprise.Bind(r, resume, func(ctx context.Context, _ reprise.None) (string, error) {
		saved, err := reprise.Progress[string](ctx)
		if err = cmp.Or(err, reprise.Heartbeat(ctx, "half")); err != nil {
			return "", err
		}
		return effect(ctx, "from-"+cmp.Or(saved, "start"))
	})
	reprise.Bind(r, speak, func(ctx context.Context, _ reprise.None) (string, error) {
		if err := words.Write(ctx, fmt.Sprint("attempt-", reprise.Attempt(ctx).Number)); err != nil {
			return "", err
		}
		return effect(ctx, "a")
	})
	reprise.Bind(r, add, func(_ *reprise.EntityContext, balance *int, amount int) (int, error) {
		if *balance += amount; *balance < 0 {
			return 0, errDeclined
		}
		return *balance, nil
	})
	reprise.Bind(r, tell, func(e *reprise.EntityContext, balance *int, run string) (reprise.None, error) {
		return reprise.None{}, yes.Send(e, reprise.InstanceID(run), fmt.Sprint(*balance))
	})
}
