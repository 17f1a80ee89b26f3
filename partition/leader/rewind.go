package leader

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition"
)

// findingsAbout returns the findings, unless the instance has run since.
func findingsAbout(f *api.RewindFindings, rec *partition.Record) api.RewindFindings {
	if f == nil || f.Execution != rec.Execution {
		return api.RewindFindings{}
	}
	return *f
}

// Rewind lets an instance run on from before its failure, or from another step. It returns when that is committed. Errors:
// [api.ErrNotFound], [api.ErrNotRewindable], and those of all requests.
func (l *Leader) Rewind(ctx context.Context, req api.RewindRequest) error {
	if err := cmp.Or(req.Undone.Validate(), req.Guard.Validate()); err != nil {
		return fmt.Errorf("%w: %w", api.ErrInvalid, err)
	}
	return l.steerBetweenLocals(ctx, req.Reason, request{instance: req.Instance, run: req.Run, identity: req.Identity, command: (*rewindCommand)(&req)})
}

type rewindCommand api.RewindRequest

func (r *rewindCommand) do(l *loop, q *request, in *loadedInstance) error {
	switch {
	case in.record == nil:
		l.answers.conclude(q, api.StartAnswer{}, api.ErrNotFound)
		return nil
	case takesDecisions(in.record, r.Guard):
		if refusal := findingsAbout(r.Found, in.record).Refusal; refusal != "" {
			l.answer(q, api.StartAnswer{}, fmt.Errorf("%w: %s", api.ErrNotRewindable, refusal))
			return nil
		}
		return r.decide(l, q, in)
	case (!in.record.Status.Ended() || in.record.Status == history.Completed) && r.Guard.With().From == "":
		l.answer(q, api.StartAnswer{}, fmt.Errorf("%w: it has not failed; it is %s; name the step to which it goes back; use --from", api.ErrNotRewindable, in.record.ShownStatus()))
		return nil
	case q.sparesLocal && (in.job != nil && in.job.queries == nil || in.beforeLocal() && !in.record.IsHeld()):
		l.answer(q, api.StartAnswer{}, errLocalRuns)
		return nil
	}
	found := findingsAbout(r.Found, in.record)
	// A step runs again each time that it is named. And a parent may have used the result by now.
	if f := r.Found; f != nil && (f.Execution != in.record.Execution && (r.Guard.With().From != "" || len(f.Below) > 0) || f.Open && in.record.Status.Ended() && in.record.Parent != nil) {
		found.Refusal = "it has ended, continued as new or gone back since its plan was made; look at it again"
	}
	if found.Refusal != "" {
		l.answer(q, api.StartAnswer{}, fmt.Errorf("%w: %s", api.ErrNotRewindable, found.Refusal))
		return nil
	}
	// The loop cannot wait for memory, so the caller does. Short histories are read too quickly to add up.
	if pool := l.cfg.Memory.Replays; rewindBytes(in.record) > pool.Size()/4 && pool.Used() > pool.Size()/2 {
		q.done <- outcome{err: fmt.Errorf("%w: %w", api.ErrOverloaded, errMemoryBusy)}
		return nil
	}
	before := *in.record
	err := l.episodes.rewind(in, partition.RewindOptions{Reason: r.Reason, Undone: r.Undone, Guard: r.Guard, Below: found.Below, Job: found.Job, Point: found.Point})
	if errors.Is(err, api.ErrNotRewindable) {
		l.answer(q, api.StartAnswer{}, err)
		return nil
	}
	if err == nil && r.Found != nil && r.Found.Scheduled && before.Status.Ended() {
		err = l.lanes.tellReopened(in, &before)
	}
	if err != nil {
		return err
	}
	l.answers.conclude(q, api.StartAnswer{}, nil)
	return nil
}

// takesDecisions reports whether a rewind only gives further decisions to a run that still claims its steps.
func takesDecisions(r *partition.Record, g *history.Guard) bool {
	return r.IsClaiming() && g.With().From == ""
}

// rewind carries out [partition.Rewind]. If that is not possible, it returns [api.ErrNotRewindable], and nothing has changed.
//
// The next turn writes the same rows of history that this entry deletes. The pieces of a large row go to
// the log before their entry, so that turn needs another entry: this one would delete them.
func (ep *episodes) rewind(in *loadedInstance, o partition.RewindOptions) error {
	if err := refuseLargeRewind(&ep.cfg.Memory, in.record); err != nil {
		return err
	}
	o.BelowRerunLevel, o.Waits = ep.cfg.formatLevel() < history.RerunLevel, notedIn(ep.epoch)
	var err error
	if o.Declared, err = ep.instances.declared.now(ep.base, workOfRun(in)); err != nil {
		return err
	}
	open, key := !in.record.Status.Ended(), ep.instances.key(in)
	if open {
		ep.parking.probeAnother(in)
		if err := ep.instances.store(in); err != nil {
			return err
		}
	}
	fx, err := ep.writeRewind(in, o)
	if err != nil {
		return err
	}
	if open {
		ep.cfg.Executor.Forget(key)
		ep.stopWork(in)
	}
	for _, u := range fx.Replied {
		ep.tellReply(in, u, false)
	}
	if len(fx.Withheld) > 0 {
		if err := ep.delivery.failedSignals.keep(in, fx.Withheld...); err != nil {
			return err
		}
	}
	ep.state.open.full = true
	in.tail = slices.DeleteFunc(slices.Clone(in.tail), func(row tailRow) bool { return row.episode >= in.record.Episodes })
	in.messages, in.inboxLoaded = nil, false
	return ep.runOn(in, fx)
}

// stopWork gives up the episode and the attempts of an execution that a rewind has stopped.
func (ep *episodes) stopWork(in *loadedInstance) {
	ep.dropJob(in)
	for _, id := range slices.Sorted(maps.Keys(in.attempts)) {
		ep.activities.cancel(in, id, "the orchestration is rewound")
	}
	ep.activities.notes.unnoted.remove(localAttemptOf(in))
	in.newOverrun, in.tooLarge, in.maxMessages, in.extraTurn, in.justPaused = nil, "", 0, false, false
	in.timingOut, in.noTimerBefore, in.scanned = nil, time.Time{}, inboxScan{}
	ep.heldEvents.release(in.ref)
}

// runOn begins again what an instance waits for, and lets its code run.
func (ep *episodes) runOn(in *loadedInstance, fx partition.Effects) error {
	for _, task := range fx.Tasks {
		ep.activities.schedule(in, task)
	}
	ep.timers.addAll(fx.Armed)
	if err := ep.lanes.send(fx.Sent); err != nil {
		return err
	}
	ep.instances.requestTurn(in)
	return nil
}

// deliverRewind gives an instance the message that its parent was rewound and wants it again. If the
// instance has completed, the parent gets the result once more. If it has failed, it is rewound too. If
// it does not exist any more, it is started. With a point, it goes back to that whatever its status.
// A parent sends the same message for a [history.Adoption].
func (dl *delivery) deliverRewind(in *loadedInstance, rewound *history.ExecutionRewound, m *message) error {
	note, err := m.Event.Note()
	switch wanted := partition.IsWantedAgain(in.record, rewound.Start); {
	case err != nil:
		return err
	case !wanted && note.Point != nil:
		return dl.replyWith(m, partition.RefusePoint(in.addr, rewound.Start, nil)...)
	case !wanted && note.Adoption != nil && !note.Undone.AllowsRepeats():
		return dl.replyWith(m, partition.RefuseAdoption(in.addr, rewound.Start))
	case !wanted:
		return dl.deliverPlainStart(in, "", rewound.Start, m)
	}
	if in.fresh {
		if err := dl.instances.store(in); err != nil {
			return err
		}
	}
	in.record.WasUnclear = note.Unclear != ""
	// A retry has replaced that run, unless this message has been here before, and its leader failed before the rewind.
	if run := in.record.StartedAs(); in.record.WasUnclear && run != note.Unclear && run != rewound.Start.ExecutionID {
		in.record.FollowsUnclear = true
	}
	in.record.AdoptedInFirst = (in.record.Version == "" || dl.cfg.formatLevel() >= history.SetupLevel) && in.record.InFirstExecution()
	if err := partition.Adopt(&dl.state, in.addr, in.record, rewound.Start); err != nil {
		return err
	}
	var problem error
	if p := note.Point; p != nil && p.Execution != in.record.Execution {
		problem = errors.New("it has continued as new or gone back since the plan was made")
	} else if p != nil || api.RewoundWithParent(in.record.Status) && (note.Adoption == nil || note.Adoption.Rewinds) {
		o := partition.RewindOptions{Reason: rewound.Reason, Undone: note.Undone, Guard: note.Guard, WithParent: true, Adoption: note.Adoption}
		if p != nil {
			o.Guard, o.Below, o.Followed = p.Guard(note.Guard), p.Below, p.Followed
		}
		if note.Asked {
			o.Asked = rewound.Start
		}
		problem = dl.episodes.rewind(in, o)
		if problem == nil {
			dl.discardRecorded(m)
			return nil
		}
		if !errors.Is(problem, api.ErrNotRewindable) {
			return problem
		}
	}
	var answers []partition.OutboxMessage
	if note.Point != nil {
		answers, problem = partition.RefusePoint(in.addr, rewound.Start, problem), nil
	}
	if in.record.Status.Ended() {
		end, err := partition.TellParentAgain(&dl.state, in.addr, in.record, problem)
		if answers = append(answers, end...); err != nil {
			return err
		}
	}
	return dl.replyWith(m, answers...)
}

// deliverRefusedPoint suspends a parent; see [partition.RefusePoint].
func (dl *delivery) deliverRefusedPoint(in *loadedInstance, sent *partition.OutboxMessage, reason string, m *message) error {
	if r := in.record; r == nil || r.Execution != sent.ToExecution || r.Status.Ended() || r.SuspendedItself() {
		dl.discard(m)
		return nil
	}
	if err := dl.episodes.suspend(in, reason); err != nil {
		return err
	}
	dl.discardRecorded(m)
	return nil
}

func (dl *delivery) tellChildren(passed []partition.OutboxMessage, err error) error {
	if err != nil || len(passed) == 0 {
		return err
	}
	dl.state.open.full = true // there may be thousands
	return dl.lanes.send(passed)
}
