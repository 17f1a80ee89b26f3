package reprise

import (
	"context"
	"reflect"
	"strings"

	"github.com/reprise-run/reprise/internal/builtin"
)

// Job returns the orchestrator that calls the activity once, and returns its result. With it, a client, a schedule or
// the outbox starts an activity by itself:
//
//	receipt, err := client.Execute(ctx, c, SendMail.Job(), mail)
//
// Its name is "activity:" and that of the activity. [Bind] binds it together with the activity, unless that name would be
// too long. It calls the activity with the options of the declaration that was bound, and the defaults of that registry.
// If you bind a function to it yourself, yours runs instead. Open jobs then replay with it, so it must begin with the call
// of the activity.
func (a Activity[In, Out]) Job() Orchestrator[In, Out] {
	return Orchestrator[In, Out]{orchestrator{name: builtin.JobOf(a.plain.name), declares: a.plain.jobs}}
}

// JobsInQueue declares that each [Activity.Job] needs a place in a queue, as [Orchestrator.InQueue] does. Bind the
// activity that it returns. A call of the activity by an orchestrator takes no place.
//
//	var SendMail = reprise.NewActivity[Mail, Receipt]("mail.send").JobsInQueue(reprise.NewQueue("mail", reprise.InAll(5)), nil)
func (a Activity[In, Out]) JobsInQueue(q Queue, fn func(In) Place) Activity[In, Out] {
	a.plain.jobs = a.plain.jobs.inQueue(q, ofAnyInput(fn))
	return a
}

// bindJob binds the job of an activity that was just bound to fn. Call it with mu held.
func (a *activity) bindJob(r *Registry, fn function[context.Context]) {
	job := orchestrator{name: builtin.JobOf(a.name)}
	if strings.HasPrefix(a.name, "reprise.") || checkName(job.name) != nil {
		return
	}
	call := func(o *Orchestration, in any) (any, error) {
		f := a.start(o, valueAt(in), fn.in, fn.out, nil)
		if err := f.await(o); err != nil {
			return nil, err
		}
		out := reflect.New(fn.out).Interface()
		if err := f.decode(out); err != nil {
			return nil, err
		}
		return valueAt(out), nil
	}
	run := function[*Orchestration]{in: fn.in, out: fn.out, newInput: fn.newInput, call: call}
	r.builtIn[job.name] = job.program(r, run)
	r.declare(binding{name: job.name, builtIn: true}, a.jobs, run)
}
