package ordinary

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/reprisetest"
)

// The activities of a story write their input to its ledger after ten seconds. Heeding gives up if its context ends,
// Vague then hides that error, Declining fails with a code, Deaf needs a minute, Endless a day, and Quick no time.
var (
	Stubborn   = reprise.NewActivity[string, none]("stubborn")
	Heeding    = reprise.NewActivity[string, none]("heeding")
	Vague      = reprise.NewActivity[string, none]("vague")
	Declining  = reprise.NewActivity[string, none]("declining")
	Deaf       = reprise.NewActivity[string, none]("deaf")
	Endless    = reprise.NewActivity[string, none]("endless")
	Quick      = reprise.NewActivity[string, none]("quick")
	Undo       = reprise.NewActivity[string, none]("undo")
	Unanswered = reprise.NewActivity[string, none]("unanswered")
	Unbound    = reprise.NewActivity[string, none]("unbound")

	Story = reprise.NewOrchestrator[int, none]("story")
	Pay   = reprise.NewUpdate[int, none]("pay")
	purse = reprise.NewEntity[int]("purse").Key("ann")
)

// story is a program, what happens to it, and the right outcome. The execution after a continue-as-new does nothing.
type story struct {
	code func(o *orch) error
	// meanwhile is called a second after the start.
	meanwhile func(t *testing.T, c *client.Client)
	// end has the status, the seconds until then, and what the error is.
	end, effects, toCheck string
}

func tell(t *testing.T, stories map[string]story) {
	for name, s := range stories {
		t.Run(name, func(t *testing.T) { simulated(t, s.run) })
	}
}

func (s story) run(t *testing.T, r *registry) {
	effects, Ping := bindStory(r), reprise.NewQuery[none, none]("ping")
	reprise.Bind(r, Story, func(o *orch, round int) (none, error) {
		if Ping.Handle(o, func(none) (none, error) { return none{}, nil }); round > 0 {
			return none{}, nil
		}
		return none{}, s.code(o)
	})
	n := reprisetest.Start(t, r)
	h, began := run(t, n.Client(), Story, "story", 0), time.Now()
	if s.meanwhile != nil {
		time.Sleep(time.Second)
		s.meanwhile(t, n.Client())
	}
	_, err := h.Result(within(t, time.Hour))
	took := time.Since(began).Round(time.Second)
	time.Sleep(2 * time.Minute) // for late effects
	n.Crash()
	get(client.Query(t.Context(), n.Client(), "story", Ping, none{}))(t) // replays the history
	in := get(n.Client().Status(t.Context(), "story"))(t)
	expect(t, describe(n.Client(), "story"), strings.TrimSpace(fmt.Sprint(in.Status, " ", took, " ", kinds(err))), s.end)
	expect(t, "effects", effects.all(), "["+s.effects+"]")
	expect(t, "to check", in.ToCheck, "["+s.toCheck+"]")
	if err != nil && len(in.ToCheck) > 0 && !strings.Contains(err.Error(), in.ToCheck[0].Step) {
		t.Errorf("the error does not name the step: %v", err)
	}
}

func bindStory(r *registry) *ledger[string] {
	var effects ledger[string]
	newPurses(r)
	stubborn(r, Stubborn.Name(), 10*time.Second, &effects)
	stubborn(r, Deaf.Name(), time.Minute, &effects)
	stubborn(r, Quick.Name(), 0, &effects)
	noting(r, Heeding.Name(), 10*time.Second, &effects)
	noting(r, Endless.Name(), day, &effects)
	reprise.Bind(r, Undo, func(_ context.Context, what string) (none, error) { effects.add("-" + what); return none{}, nil })
	reprise.Bind(r, Vague, func(ctx context.Context, _ string) (none, error) { return none{}, fmt.Errorf("%v", spend(ctx, day)) })
	reprise.Bind(r, Declining, func(context.Context, string) (none, error) { time.Sleep(10 * time.Second); return none{}, ErrDeclined })
	reprise.Bind(r, Unanswered, func(context.Context, string) (none, error) { return none{}, reprise.ErrOutcomeUnknown })
	return &effects
}

// kinds says what errors.Is finds in an error.
func kinds(err error) string {
	var found []string
	for _, kind := range []*reprise.Error{reprise.ErrCanceled, reprise.ErrTimeout, reprise.ErrNotBegun, reprise.ErrOutcomeUnknown, ErrDeclined} {
		if errors.Is(err, kind) {
			found = append(found, strings.TrimPrefix(kind.ErrorCode(), "reprise."))
		}
	}
	return strings.Join(found, "+")
}

// say writes to the ledger, also after a cancellation.
func say(o *orch, what ...any) error {
	return o.Shielded(func(o *orch) error { return errorOf(Quick.Call(o, fmt.Sprint(what...))) })
}

// steps calls Stubborn for each input, until one fails.
func steps(o *orch, all ...string) error {
	for _, one := range all {
		if _, err := Stubborn.Call(o, one); err != nil {
			return err
		}
	}
	return nil
}

// failAfter fails with ErrDeclined after a time.
func failAfter(o *orch, d time.Duration) error { return errors.Join(o.Sleep(d), ErrDeclined) }

func cancels(t *testing.T, c *client.Client) { must(t, client.Cancel(t.Context(), c, "story")) }
func pays(t *testing.T, c *client.Client)    { get(client.Update(t.Context(), c, "story", Pay, 70))(t) }

// inSaga calls fn after a first step, "pay".
func inSaga(fn func(*orch, *reprise.Saga) error) func(*orch) error {
	return func(o *orch) (err error) {
		var saga reprise.Saga
		defer saga.Compensate(o, &err)
		if _, err := reprise.Step(o, &saga, Quick, Undo, "pay").Await(o); err != nil {
			return err
		}
		return fn(o, &saga)
	}
}

func approves(t *testing.T, c *client.Client) { raise(t, c, "story", Approved, none{}) }

// late is how the status names a late success of Stubborn.
const late = `activity "stubborn" succeeded although it was no longer wanted`
