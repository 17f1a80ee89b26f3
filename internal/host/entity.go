package host

import (
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/internalapi"
)

type entitySpec struct {
	Name       string   `json:"name"`
	Operations []string `json:"operations"`
}

type operationInfo struct {
	NewID   string          `json:"newId"`
	TaskHub history.TaskHub `json:"taskHub"`
}

func (g *guest) bindEntity(r *reprise.Registry, spec entitySpec) error {
	if len(spec.Operations) == 0 {
		return errors.New("it has no operations")
	}
	entity := reprise.NewEntity[json.RawMessage](spec.Name)
	for _, name := range spec.Operations {
		reprise.Bind(r, reprise.NewOperation[json.RawMessage, any](entity, name),
			func(e *reprise.EntityContext, state *json.RawMessage, in json.RawMessage) (any, error) {
				// The guest gets the names as it has spelled them.
				return g.operate(e, &target{Kind: "operation", Entity: spec.Name, Key: e.Key(), Name: name}, state, in)
			})
	}
	internalapi.CheckStates(r, spec.Name, func(stored any) error {
		state := stored.(json.RawMessage)
		if isAbsent(state) {
			return nil
		}
		if _, idle := g.ask(frame{Op: "fits", Kind: "state", Name: spec.Name, body: state}); idle.Err != nil {
			return errors.New(idle.Err.Message)
		}
		return nil
	})
	return nil
}

func (g *guest) operate(e *reprise.EntityContext, t *target, state *json.RawMessage, input json.RawMessage) (any, error) {
	question := frame{Op: "operate", Target: t, Now: e.Now().UnixMilli(), Info: operationInfo{e.NewID(), e.TaskHub()}, body: input}
	if !isAbsent(*state) { // null is what an operation leaves that has set none
		question.State = *state
	}
	commands, idle := g.ask(question)
	switch f := idle.Err; {
	case f == nil:
	case f.Unfit:
		return nil, &internalapi.Unfit{State: idle.Kind == "state", Err: errors.New(f.Message)}
	case f.Bug:
		panic(&internalapi.Bug{Message: f.Message, At: idle.At, Stack: f.Stack})
	default:
		return nil, f.asError(nil)
	}
	for _, c := range commands {
		if err := sendFromEntity(e, c); err != nil {
			return nil, err
		}
	}
	if idle.Delete {
		e.Delete()
	} else if idle.State != nil {
		*state = idle.State
	}
	return valueOfBody(idle.body), nil
}

// sendFromEntity does a command of an operation. Its error fails the operation, which then has no effect.
func sendFromEntity(e *reprise.EntityContext, c frame) error {
	switch value := valueOfBody(c.body); {
	case c.Op == "send":
		return reprise.NewEvent[any](c.Name).Send(e, reprise.InstanceID(c.Instance), value)
	case c.Op == "signal" && c.Target != nil:
		entity, operation := anyOperation(c.Target.Entity, c.Target.Key, c.Target.Name)
		return operation.Signal(e, entity, value, appendIf(nil, c.Time != 0, reprise.SignalAt(time.UnixMilli(c.Time)))...)
	case c.Op == "detach" && c.Target != nil && c.Name == "":
		opts, err := c.Target.childOptions()
		if err != nil {
			panic(&internalapi.Bug{Message: fmt.Sprintf("start %q: %v", c.Target.Name, err), At: c.At})
		}
		d := anyOrchestrator(c.Target.Name)
		if c.Target.Kind == "activity" {
			d = reprise.NewActivity[any, json.RawMessage](c.Target.Name).Job()
		}
		_, err = d.StartDetached(e, value, opts...)
		return err
	}
	panic(&internalapi.Bug{Message: fmt.Sprintf("an operation of an entity cannot send this command %q", c.Op), At: c.At})
}
