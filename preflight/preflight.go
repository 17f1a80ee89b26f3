package preflight

import (
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"maps"
	"slices"
	"strings"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/engine"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/builtin"
	"github.com/reprise-run/reprise/internal/reason"
	"github.com/reprise-run/reprise/internal/replay"
	"github.com/reprise-run/reprise/schedule"
)

// ErrMismatch says that the program would park open instances or entities.
var ErrMismatch = errors.New("this program does not fit the open instances")

// Run replays the open instances in the task hub of the client whose names the registry binds, and
// decodes the states of its entities. If the program would park some of them, the error is [ErrMismatch],
// and the report says why. Any other error means that the check was not finished.
func Run(ctx context.Context, c *client.Client, registry *reprise.Registry) (replay.Report, error) {
	if err := registry.Err(); err != nil {
		return replay.Report{}, err
	}
	names := slices.DeleteFunc(registry.Runnable(), builtin.IsOfBatch) // a batch has none of the user's code
	report, err := replay.Check(ctx, source{c}, registry, names...)
	if err != nil {
		return report, err
	}
	if err := report.CheckStates(ctx, source{c}, registry, registry.Entities()...); err != nil {
		return replay.Report{}, err
	}
	var hints []string
	for _, m := range report.Mismatches {
		if hint := hintFor(m); !m.Parked && !slices.Contains(hints, hint) {
			hints = append(hints, hint)
		}
	}
	if report.WouldPark > 0 {
		return report, fmt.Errorf("%w\n%s", ErrMismatch, strings.Join(hints, "\n"))
	}
	return report, nil
}

// hintFor says how a program can be made to fit.
func hintFor(m replay.Mismatch) string {
	if name, ok := schedule.NameOf(m.Example); ok {
		return fmt.Sprintf("keep version %q, or first give schedule %q another one with: reprise schedule create --replace", m.Version, name)
	}
	switch why := reason.Of(m.Err); {
	case why.Code == reason.UnknownField:
		if missing, _ := reason.ReadDropping(m.Err.Error()); missing != "" {
			return fmt.Sprintf("if %q is the new name of %q, give it the tag `json:%[2]q`; only if the stored value may be lost, add this line to its struct: _ struct{} `reprise:%[3]q`",
				missing, why.Subject, "ignore="+why.Subject)
		}
		return fmt.Sprintf("keep the field %q, or, if it may be dropped, add this line to its struct: _ struct{} `reprise:%q`", why.Subject, "ignore="+why.Subject)
	case why.Code == reason.Misfit:
		return "let the type take the stored value too, for example with a pointer or a method UnmarshalJSON"
	case m.Example.IsEntity():
		return "let the entity's state type decode the old form too, for example with a method UnmarshalJSON"
	}
	return "put the change behind a patch marker (o.Patched), or give the new code a version and keep the old one"
}

// Command does [Run] for the cluster at the comma-separated addresses, and prints the report. It also names
// the orchestrators with open instances or schedules that the registry does not bind. Let the process fail if it returns
// an error.
func Command(ctx context.Context, out io.Writer, addresses string, registry *reprise.Registry, opts ...client.Option) (err error) {
	c, err := client.Dial(strings.Fields(strings.ReplaceAll(addresses, ",", " ")), opts...)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, c.Close()) }()
	open, err := c.CountBy(ctx, replay.Open(""), client.ByName)
	if err != nil {
		return err
	}
	starts, err := source{c}.Schedules(ctx)
	if err != nil {
		return err
	}
	report, err := Run(ctx, c, registry)
	if err != nil && !errors.Is(err, ErrMismatch) {
		return err
	}
	lines, bound := []string{report.String()}, registry.Runnable()
	for _, name := range slices.Sorted(maps.Keys(open)) {
		if !slices.Contains(bound, name) {
			lines = append(lines, fmt.Sprintf("Not checked: %s (%d open). This program does not bind it, so another one must.", name, open[name]))
		}
	}
	for _, s := range starts[c.TaskHubName()] {
		if open[s.Orchestration] == 0 && !slices.Contains(bound, s.Orchestration) {
			lines = append(lines, fmt.Sprintf("Not checked: %s (schedule %q starts it). This program does not bind it, so another one must.", s.Orchestration, s.Schedule))
			bound = append(bound, s.Orchestration) // one line is enough
		}
	}
	_, printErr := fmt.Fprintln(out, strings.Join(lines, "\n"))
	return errors.Join(err, printErr)
}

// source implements [replay.Source], [replay.ScheduleSource] and [replay.StateSource] for the task hub of a client.
type source struct{ client *client.Client }

func (s source) List(ctx context.Context, f history.Filter) iter.Seq2[replay.Instance, error] {
	return func(yield func(replay.Instance, error) bool) {
		for in, err := range s.client.List(ctx, f, client.WithPageSize(1000)) {
			id := engine.Identity{Hub: s.client.TaskHubName(), Instance: in.ID, Execution: in.Execution}
			if !yield(replay.Instance{Identity: id, Name: in.Name, Version: in.Version, Causes: in.Causes, OnWorker: in.OnWorker}, err) {
				return
			}
		}
	}
}

func (s source) History(ctx context.Context, in replay.Instance) iter.Seq2[history.Event, error] {
	return func(yield func(history.Event, error) bool) {
		for e, err := range s.client.History(ctx, in.Instance, in.Execution) {
			if errors.Is(err, client.ErrNotFound) {
				err = replay.ErrGone
			}
			if !yield(e, err) {
				return
			}
		}
	}
}

func (s source) Schedules(ctx context.Context) (map[history.TaskHub][]schedule.Start, error) {
	var all []schedule.Start
	for v, err := range s.client.Schedules().List(ctx) {
		if err != nil {
			return nil, err
		}
		if start, ok := v.Start(); ok {
			all = append(all, start)
		}
	}
	return map[history.TaskHub][]schedule.Start{s.client.TaskHubName(): all}, nil
}

func (s source) States(ctx context.Context, name string) iter.Seq2[replay.State, error] {
	return func(yield func(replay.State, error) bool) {
		for e, err := range s.client.Entities(ctx, client.WithEntityPrefix(history.EntityID(name, "")), client.WithStates()) {
			if !yield(replay.State{Hub: s.client.TaskHubName(), Entity: e.ID, Payload: e.State}, err) {
				return
			}
		}
	}
}

func (s source) Causes(ctx context.Context, of replay.State) ([]history.Cause, error) {
	answer, err := s.client.Why(ctx, of.Entity)
	if err != nil || len(answer.Chain) == 0 {
		return nil, err
	}
	return []history.Cause{answer.Chain[0].Cause}, nil
}
