package replay

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/codecs"
	"github.com/reprise-run/reprise/internal/reason"
)

// StateSource reads the entities of a cluster.
type StateSource interface {
	// States yields the states of the entities with a name.
	States(ctx context.Context, name string) iter.Seq2[State, error]
	// Causes returns why an entity makes no progress.
	Causes(ctx context.Context, of State) ([]history.Cause, error)
}

// State is the stored state of an entity.
type State struct {
	Hub     history.TaskHub
	Entity  history.InstanceID
	Payload history.Payload
}

// CheckStates decodes the states of the named entities, and adds the outcome to the report. It runs no
// operation. An error means that it could not read all states.
func (r *Report) CheckStates(ctx context.Context, source StateSource, registry *reprise.Registry, names ...string) error {
	for _, name := range names {
		if err := r.checkEntity(ctx, source, registry, name); err != nil {
			return fmt.Errorf("check the states of entity %q: %w", name, err)
		}
	}
	r.sort()
	return nil
}

func (r *Report) checkEntity(ctx context.Context, source StateSource, registry *reprise.Registry, name string) error {
	code, ok := registry.Entity(name)
	if !ok {
		return errors.New("the registry does not bind it")
	}
	for state, err := range source.States(ctx, name) {
		if err != nil {
			return err
		}
		r.Entities++
		unfit := decode(code, state.Payload)
		if unfit == nil {
			continue
		}
		if errors.Is(unfit, reprise.ErrTransient) { // it says nothing about the code
			return unfit
		}
		causes, err := source.Causes(ctx, state)
		if err != nil {
			return err
		}
		stuck := errors.Is(unfit, ErrStuck)
		parked := slices.ContainsFunc(causes, func(c history.Cause) bool { return c.State == history.CodeStateMismatch })
		r.add(Mismatch{Name: "@" + name, Err: unfit, Instances: 1, TaskHub: state.Hub, Example: state.Entity, Parked: parked && !stuck, key: fmt.Sprint(stuck, reason.Of(unfit))})
		if stuck { // each further state might leak a goroutine
			break
		}
	}
	return nil
}

// decode returns why the code cannot decode a state. The user's code runs on a goroutine of its own, because
// it may panic, end the goroutine or never return.
func decode(code *reprise.EntityCode, state history.Payload) error {
	ended := make(chan error, 1)
	go func() {
		err := errors.New("the code that decodes the state has panicked, or ended its goroutine")
		defer func() {
			_ = recover() // err says so; the value is not safe to print
			ended <- err
		}()
		unfit := code.CheckState(state)
		if codecs.IsTransient(unfit) {
			unfit = reprise.Transient(errors.New(unfit.Error()))
		} else if unfit != nil {
			unfit = codecs.ReasonOf(unfit).Mark(errors.New(unfit.Error())) // only here may the user's methods be called
		}
		err = unfit
	}()
	timeout := time.NewTimer(patience)
	defer timeout.Stop()
	select {
	case err := <-ended:
		return err
	case <-timeout.C:
		return ErrStuck
	}
}
