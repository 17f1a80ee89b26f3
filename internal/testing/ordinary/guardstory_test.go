package ordinary

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
)

// The forms in which a story can take its steps.
const (
	asActivity = "activity"
	asLocal    = "local"
	asChild    = "child"
	asCall     = "call"
)

var (
	allForms      = []string{asActivity, asLocal, asChild, asCall}
	parallelForms = []string{asActivity, asChild, asCall}
	approved      = reprise.NewEvent[none]("approved")
)

// outage has the steps pay, ship, mail and refund. An input that ends with ! fails until the repair. So does one that
// ends with ?, and the code retries that.
type outage struct {
	repaired atomic.Bool
	effects  ledger[string]
	steps    map[string]reprise.Doer[string, none]
	starts   map[string]func(*orch, string, reprise.Retries) reprise.Future[none]
	refund   reprise.Undoer[string]
	note     func(o *orch, text string) error // a signal
}

func newOutage(r *registry, form string) *outage {
	w := &outage{steps: map[string]reprise.Doer[string, none]{}, starts: map[string]func(*orch, string, reprise.Retries) reprise.Future[none]{}}
	service := reprise.NewEntity[int]("service")
	for _, name := range []string{"pay", "ship", "mail", "refund", "note"} {
		act := func(in string) (none, error) {
			if strings.HasSuffix(in, "!") && !w.repaired.Load() {
				return none{}, reprise.NonRetryable(errors.New("unavailable"))
			}
			if strings.HasSuffix(in, "?") && !w.repaired.Load() {
				return none{}, reprise.NewError("busy", "busy")
			}
			w.effects.add(name + ":" + strings.TrimRight(in, "!?"))
			return none{}, nil
		}
		var opts []reprise.ActivityOption
		if form == asLocal {
			opts = append(opts, reprise.Local())
		}
		// A step takes a simulated second, so that timers can fire while it is open.
		a := activity(r, name, func(ctx context.Context, in string) (none, error) {
			if form != asLocal { // which would then wait for a commit
				_ = reprise.Attempt(ctx).Key
			}
			time.Sleep(time.Duration(1+5*strings.Count(in, "!!")) * time.Second) // with !!, it fails after the others
			return act(in)
		}, opts...)
		operation := reprise.NewOperation[string, none](service, name)
		reprise.Bind(r, operation, func(_ *reprise.EntityContext, _ *int, in string) (none, error) { return act(in) })
		switch form {
		case asChild:
			child := orchestrator(r, name, func(o *orch, in string) (none, error) { return a.Call(o, in) })
			w.steps[name], w.starts[name] = child, func(o *orch, in string, retry reprise.Retries) reprise.Future[none] { return child.Start(o, in, retry) }
		case asCall:
			w.steps[name] = operation.On(service.Key(name))
			w.starts[name] = func(o *orch, in string, retry reprise.Retries) reprise.Future[none] {
				return operation.Start(o, service.Key(name), in, retry)
			}
		default:
			w.steps[name], w.starts[name] = a, func(o *orch, in string, retry reprise.Retries) reprise.Future[none] { return a.Start(o, in, retry) }
		}
		switch name {
		case "refund":
			w.refund = a
		case "note":
			w.note = func(o *orch, text string) error { return operation.Signal(o, service.Key(name), text) }
		}
	}
	return w
}

// start starts a step such as "pay:A".
func (w *outage) start(o *orch, step string) reprise.Future[none] {
	name, in, _ := strings.Cut(step, ":")
	var retry reprise.Retries
	if strings.HasSuffix(in, "?") {
		retry = reprise.RetryWith(func(r reprise.RetryContext) (time.Duration, bool) { return 10 * time.Second, r.Attempt < 3 })
	}
	return w.starts[name](o, in, retry)
}

// do takes steps until one fails.
func (w *outage) do(o *orch, steps ...string) error {
	for _, step := range steps {
		if _, err := w.start(o, step).Await(o); err != nil {
			return err
		}
	}
	return nil
}

// choose stands for a deployment that comes with the repair.
func choose[T any](w *outage, before, after T) T {
	//reprisevet:ignore it stands for a deployment
	if w.repaired.Load() {
		return after
	}
	return before
}

// rewindStory is a run that fails, and the rewinds after its repair.
type rewindStory struct {
	forms []string // nil: all
	code  func(w *outage, o *orch) error
	// plan is that of the first rewind, if it matters.
	plan    string
	rewinds []rewound
}

// rewound is a rewind with the words of the command, and what is true a while later. The effects are all so far.
type rewound struct{ with, state, effects string }

func (s rewindStory) run(t *testing.T) {
	if s.forms == nil {
		s.forms = allForms
	}
	for _, form := range s.forms {
		t.Run(form, func(t *testing.T) { simulated(t, func(t *testing.T, r *registry) { s.play(t, r, form) }) })
	}
}

func (s rewindStory) play(t *testing.T, r *registry, form string) {
	w := newOutage(r, form)
	order := orchestrator(r, "order", func(o *orch, _ none) (none, error) { return none{}, s.code(w, o) })
	c := start(t, r)
	run(t, c, order, "a", none{})
	time.Sleep(2 * time.Minute) // of simulated time, until the run ends or parks
	expect(t, "at first", stateOf(t, c), "Failed")
	for i, step := range s.rewinds {
		change := client.Change{Action: history.Rewind}
		w.repaired.Store(true)
		for word := range strings.FieldsSeq(step.with) {
			switch key, value, _ := strings.Cut(word, "="); key {
			case "unrepaired":
				w.repaired.Store(false)
			case "undone":
				change.Undone = history.Undone(value)
			case "allow-repeats":
				change.Undone = change.Undone.AllowRepeats()
			case "from":
				change.Guard = &history.Guard{From: value}
			case "cancel":
				must(t, client.Attach(c, order, "a").Cancel(t.Context()))
			case "approve":
				raise(t, c, "a", approved, none{})
			default:
				change.Guard = change.Guard.With(history.Decision{Choice: history.Choice(key), Step: value})
			}
		}
		if i == 0 && s.plan != "" && form == asActivity {
			expect(t, "the plan", tableOf(get(c.Preview(t.Context(), "a", change))(t).Plan), s.plan)
		}
		opts := withRedos(t, c, client.RewindOptions{Undone: change.Undone, Guard: change.Guard})
		change.Guard = opts.Guard
		err := c.RewindWith(t.Context(), "a", opts)
		time.Sleep(2 * time.Minute) // of simulated time, until the run ends or parks
		state := stateOf(t, c)
		if errors.Is(err, client.ErrRefused) {
			state = refusalOf(t, c, change)
		} else {
			must(t, err)
		}
		expect(t, fmt.Sprintf("after %q: %s", step.with, describe(c, "a")), state, step.state)
		expect(t, fmt.Sprintf("effects after %q", step.with), strings.Join(sorted(w.effects.all()), " "), step.effects)
	}
}

// withRedos confirms the redo of the undone steps of the run "a" that are not known to have read their keys.
// It also accepts the later children, which have no messages.
func withRedos(t *testing.T, c *client.Client, o client.RewindOptions) client.RewindOptions {
	if o.Undone.Choice() != history.RedoUndone {
		return o
	}
	for _, s := range get(c.Preview(t.Context(), "a", client.Change{Action: history.Rewind, Undone: o.Undone, Guard: o.Guard}))(t).Plan.Steps {
		if s.Reason == history.ReasonKeyUnread {
			o.Guard = o.Guard.With(history.Decision{Choice: history.Redo, Step: fmt.Sprint(s.Number)})
		} else if s.Reason == history.ReasonMessage && s.Kind == history.StepChild {
			o.Guard = o.Guard.With(history.Decision{Choice: history.Deliver, Step: s.Name})
		}
	}
	return o
}

func tableOf(p *history.Plan) string {
	lines := []string{string(p.Point)}
	for _, s := range p.Steps {
		lines = append(lines, fmt.Sprintf("%d %s | %s | %s", s.Number, s.Name, s.BeforeText(), s.PlanText()))
	}
	return strings.Join(lines, "\n")
}

// stateOf returns the status, or the decisions for which the run is parked.
func stateOf(t *testing.T, c *client.Client) string {
	plan := get(c.Preview(t.Context(), "a", client.Change{Action: history.Rewind}))(t).Plan
	if plan == nil || plan.Stage != history.PlanParked {
		return get(c.Status(t.Context(), "a"))(t).Status.String()
	}
	return "parked: " + openSteps(plan, "")
}

// refusalOf returns the steps because of which a rewind is refused.
func refusalOf(t *testing.T, c *client.Client, change client.Change) string {
	return "refused: " + openSteps(get(c.Preview(t.Context(), "a", change))(t).Plan, history.ReasonUnclaimed)
}

// openSteps returns the steps that need a decision, except for one reason.
func openSteps(plan *history.Plan, except history.StepReason) string {
	if plan == nil {
		return "no plan"
	}
	var open []string
	for _, s := range plan.Steps {
		// Unlike the other forms, a child that has failed may have acted.
		if s.Fate == history.FateDecide && s.Reason != except && (s.Before != history.WasFailed || s.Reason != history.ReasonUnclaimed) {
			open = append(open, strings.TrimSpace(fmt.Sprintf("%s %s %s %s", s.Name, s.Reason, []byte(s.Input), []byte(s.NewInput))))
		}
	}
	return strings.Join(slices.Compact(open), ", ")
}
