package host

import (
	"encoding/json"
	"fmt"

	"github.com/reprise-run/reprise"
)

// future is one of any kind. They all have one Go type, so that "all" and "map" can mix them.
type future struct {
	reprise.Future[json.RawMessage]
	what     string // names its value
	isUpdate bool
	asked    *asked // the update, once the code has got it
}

type asked = reprise.Asked[json.RawMessage, any]

func anyFuture[T any](f reprise.Future[T]) reprise.Future[json.RawMessage] {
	return reprise.Future[json.RawMessage](f)
}

func (r *run) future(id int) *future {
	f := r.futures[id]
	if f == nil {
		panic(fmt.Sprintf("a command names future %d, which does not exist", id))
	}
	return f
}

// futureOf returns the only future of a command.
func (r *run) futureOf(c frame) *future {
	if len(c.Of) != 1 {
		panic(fmt.Sprintf("the command %s names %d futures; it needs one", c.Op, len(c.Of)))
	}
	return r.future(c.Of[0])
}

// start begins the call of an activity, a child or an operation.
func (r *run) start(o *reprise.Orchestration, c frame) *future {
	t, in := needed(c.Target, "target"), valueOfBody(c.body)
	f := &future{what: fmt.Sprintf("output of %s %q", t.Kind, t.Name)}
	switch locked := c.Section != 0 && t.Kind == "operation"; {
	case c.Undo != nil && locked:
		panic(fmt.Sprintf("operation %q is a step of a saga in a critical section; call it in the section, and give its undo to onFailure", t.Name))
	case c.Undo != nil && c.WithOutput:
		f.Future = reprise.StepWithOutput(o, r.sagaOf(c), actionOf[any](t), actionOf[reprise.Undo[any, json.RawMessage]](*c.Undo), in)
	case c.Undo != nil:
		f.Future = reprise.Step(o, r.sagaOf(c), actionOf[any](t), actionOf[any](*c.Undo), in)
	case locked:
		section := r.blockOf(c.Section).section
		if section == nil {
			panic(fmt.Sprintf("a command names block %d as its critical section, but that is none", c.Section))
		}
		f.Future = reprise.StartIn(section, t.entityRef(), operationOf[any](t), in, must(t.operationOptions())...)
	case t.Kind == "activity":
		f.Future = activityOf[any, json.RawMessage](t).Start(o, in)
	case t.Kind == "orchestrator":
		f.Future = reprise.NewOrchestrator[any, json.RawMessage](t.Name).Start(o, in, must(t.childOptions())...)
	case t.Kind == "operation":
		f.Future = operationOf[any](t).Start(o, t.entityRef(), in, must(t.operationOptions())...)
	default:
		panic(t.unknownKind())
	}
	return f
}

// actionOf returns a step of a saga, or its undo.
func actionOf[In any](t target) reprise.Action[In, json.RawMessage] {
	switch t.Kind {
	case "activity":
		return activityOf[In, json.RawMessage](t).With()
	case "orchestrator":
		return reprise.NewOrchestrator[In, json.RawMessage](t.Name).With(must(t.childOptions())...)
	case "operation":
		return operationOf[In](t).On(t.entityRef(), must(t.operationOptions())...)
	}
	panic(t.unknownKind())
}

// activityOf puts the options into the descriptor, where a batch finds them, too.
func activityOf[In, Out any](t target) reprise.Activity[In, Out] {
	return reprise.NewActivity[In, Out](t.Name, must(t.activityOptions())...)
}

func operationOf[In any](t target) reprise.Operation[json.RawMessage, In, json.RawMessage] {
	return reprise.NewOperation[In, json.RawMessage](reprise.NewEntity[json.RawMessage](t.Entity), t.Name)
}

func (t target) entityRef() reprise.EntityRef[json.RawMessage] {
	return reprise.NewEntity[json.RawMessage](t.Entity).Key(t.Key)
}

func (t target) unknownKind() string {
	return fmt.Sprintf("%q cannot be called here, because it is of the kind %q", t.Name, t.Kind)
}
