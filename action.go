package reprise

// Action is something that an orchestration can do with an input: a call of an activity, an
// orchestrator or an entity, with its options. It can be a step of a [Saga], or undo one:
//
//	reprise.Step(o, &saga, Withdraw.On(account), Deposit.On(account), amount)
//	reprise.Step(o, &saga, Ship.With(reprise.ChildID("ship-"+in.ID)), Recall, in)
type Action[In, Out any] struct {
	// The methods that make start are not inlined, because each copy of them would compile it again.
	start func(o *Orchestration, in In) Future[Out]
}

// With returns the call of the activity with options, for [Step].
//
//go:noinline
func (a Activity[In, Out]) With(opts ...ActivityOption) Action[In, Out] {
	return Action[In, Out]{func(o *Orchestration, in In) Future[Out] { return a.Start(o, in, opts...) }}
}

// With returns the call of the sub-orchestration with options, for [Step].
//
//go:noinline
func (d Orchestrator[In, Out]) With(opts ...ChildOption) Action[In, Out] {
	return Action[In, Out]{func(o *Orchestration, in In) Future[Out] { return d.Start(o, in, opts...) }}
}

// On returns the call of the operation of an entity, for [Step].
//
//go:noinline
func (p Operation[State, In, Out]) On(e EntityRef[State], opts ...OperationOption) Action[In, Out] {
	return Action[In, Out]{func(o *Orchestration, in In) Future[Out] {
		f := p.Start(o, e, in, opts...)
		f.f.allOrNothing = true
		return f
	}}
}

func (a Action[In, Out]) do(o *Orchestration, in In) Future[Out] { return a.start(o, in) }

func (a Action[In, Out]) undo(o *Orchestration, in In) error {
	_, err := a.start(o, in).Await(o)
	return err
}
