//go:build long

package exploretest

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/testing/dose"
	"github.com/reprise-run/reprise/reprisetest"
)

// ID is the instance that [Begin] starts.
const ID = "o1"

// Trial is one run of a test. The methods of its ledger are safe for concurrent use.
type Trial struct {
	testing.TB
	Registry *reprise.Registry
	Client   *client.Client // nil before Start

	node  *reprisetest.Node
	fakes []reprisetest.Option
	ledger
}

// Run explores a test with all faults.
func Run(t *testing.T, test func(*Trial), opts ...reprisetest.ExploreOption) {
	t.Helper()
	if os.Getenv("REPRISETEST_SEED") == "" {
		t.Setenv("REPRISETEST_SEED", fmt.Sprint(dose.Seed(1)))
	}
	reprisetest.Explore(t, func(t testing.TB) {
		test(&Trial{TB: t, Registry: reprise.NewRegistry()})
	}, append(opts, reprisetest.AllFaults(), reprisetest.Runs(dose.Hunt(8, 100)))...)
}

// Start starts the node.
func (x *Trial) Start(opts ...reprisetest.Option) {
	x.node = reprisetest.Start(x.TB, x.Registry, append(opts, x.fakes...)...)
	x.Client = x.node.Client()
}

// Disturbed is [reprisetest.Node.Disturbed].
func (x *Trial) Disturbed() bool { return x.node.Disturbed() }

// Must ends the trial after an error.
func (x *Trial) Must(err error) {
	x.Helper()
	if err != nil {
		x.Fatal(err)
	}
}

// OK reports whether err is nil. An error ends the trial, unless it is an expected one or a fault explains it.
func (x *Trial) OK(err error, expected ...error) bool {
	x.Helper()
	if err != nil {
		x.Log("error:", err)
	}
	if !x.Disturbed() && !slices.ContainsFunc(expected, func(e error) bool { return errors.Is(err, e) }) {
		x.Must(err)
	}
	return err == nil
}

// Equal compares the text of a value.
func (x *Trial) Equal(got any, want string) {
	x.Helper()
	if fmt.Sprint(got) != want {
		x.Errorf("got %v, want %s; effects: %q", got, want, x.Effects())
	}
}

// Named reports whether any instance asks a person to check the activity.
func (x *Trial) Named(activity string) bool {
	x.Helper()
	for listed, err := range x.Client.List(x.Context(), client.Filter{}) {
		x.Must(err)
		in, err := x.Client.Status(x.Context(), listed.ID)
		x.Must(err)
		if slices.ContainsFunc(in.ToCheck, func(s history.StepToCheck) bool { return s.Step == fmt.Sprintf("activity %q", activity) }) {
			return true
		}
	}
	return false
}

// Program binds a function as an orchestrator.
func Program[In, Out any](x *Trial, fn func(*reprise.Orchestration, In) (Out, error)) reprise.Orchestrator[In, Out] {
	d := reprise.NewOrchestrator[In, Out]("program")
	reprise.Bind(x.Registry, d, fn)
	return d
}

// Begin starts the instance [ID], and before that the node, unless it runs.
func Begin[In, Out any](x *Trial, d reprise.Orchestrator[In, Out], in In, opts ...client.StartOption) client.Handle[Out] {
	x.Helper()
	if x.node == nil {
		x.Start()
	}
	h, err := client.Run(x.Context(), x.Client, d, in, append(opts, client.WithID(ID))...)
	x.Must(err)
	return h
}

// End waits for a run, and gives its error to [Trial.OK].
func End[Out any](x *Trial, h client.Handle[Out], expected ...error) (out Out, completed bool) {
	x.Helper()
	out, err := h.Result(x.Context())
	return out, x.OK(err, expected...)
}

// Execute is [Begin] and [End].
func Execute[In, Out any](x *Trial, d reprise.Orchestrator[In, Out], in In, expected ...error) (out Out, completed bool) {
	x.Helper()
	return End(x, Begin(x, d, in), expected...)
}

// Raise waits, and sends an event to the instance [ID]. It returns false if that has ended.
func Raise[T any](x *Trial, after time.Duration, e reprise.Event[T], data T) bool {
	x.Helper()
	time.Sleep(after)
	return x.OK(client.Raise(x.Context(), x.Client, ID, e, data), client.ErrEnded)
}
