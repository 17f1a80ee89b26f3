package leader

import (
	"cmp"
	"fmt"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/steady"
	"github.com/reprise-run/reprise/partition"
)

// secret is [Config].Secret with its default.
func (c *Config) secret() history.Secret {
	if c.Secret == nil {
		return nil
	}
	return c.Secret()
}

// idUse is what a start finds under its ID.
type idUse struct {
	generated bool // nobody chose the ID
	past      partition.Past
	// run has or had the ID; nil: it is free.
	run *partition.Record
	// note is that of the message with the start; nil for a client's.
	note *history.Note
}

// findUse returns what a start finds. parent may be nil.
func (is *instances) findUse(in *loadedInstance, generated bool, parent *history.ParentInstance) (u idUse, err error) {
	if u.generated, u.run = generated, in.record; u.run == nil && !generated {
		u.past, err = partition.ReadPast(&is.state, is.cfg.secret(), in.addr, parent)
		u.run = u.past.Run
	}
	return u, err
}

// createSeeded is [instances.create] that also gives the execution its generation. It returns the Extra for its start.
func (is *instances) createSeeded(in *loadedInstance, started *history.ExecutionStarted, u idUse) (extra []byte, err error) {
	before, secret := in.record, is.cfg.secret()
	is.create(in, started)
	in.record.Chosen = len(secret) > 0 && !u.generated && !partition.LooksLikeChild(in.ref.ID) // a rewind starts those, too
	if before == nil {
		return partition.FirstGeneration(secret, in.addr, in.record, u.past, u.generated), nil
	}
	return partition.NextGeneration(&is.state, secret, in.addr, in.record, before)
}

// digestInput gives a start with a chosen ID its digest, unless its client has. It runs outside the loop.
func digestInput(r *api.StartRequest, cfg *Config) {
	switch {
	case r.RandomID || len(cfg.secret()) == 0:
		r.InputDigest = nil
	case len(r.InputDigest) == 0:
		r.InputDigest = steady.DigestOf(r.Input, cfg.Clock())
	case !r.InputDigest.Known():
		r.InputDigest = history.UnknownInput
	}
}

// refusal returns why a start cannot have its ID, whatever the reuse policy does with a run that exists.
func (r *startCommand) refusal(l *loop, q *request, in *loadedInstance, old *partition.Record) (refusal, err error) {
	action := r.Reuse[old.ShownStatus()]
	if r.SameOrchestrator && !old.IsRunOf(r.Name) {
		return fmt.Errorf("%w: %q, not %q; choose another ID", api.ErrOtherOrchestrator, old.Name, r.Name), nil
	}
	if r.SameOrchestrator && action == api.ReuseKeep && q.orStart == nil && r.InputDigest.Known() {
		differs, err := r.mayDiffer(&l.instances, in, old)
		if err != nil {
			return nil, err
		}
		if differs {
			return fmt.Errorf("%w; it is %v; repeat the first input, or choose another ID", api.ErrOtherInput, old.ShownStatus()), nil
		}
	}
	if in.record == nil && action != api.ReuseReplace {
		return alreadyRan(old), nil
	}
	return nil, nil
}

func alreadyRan(old *partition.Record) error {
	return fmt.Errorf("%w: %q was %v at %s; choose another ID, or purge this one to run it again",
		api.ErrAlreadyRan, old.Name, old.Status, old.Completed.Format(time.RFC3339))
}

// whyMissing returns the error for the status of an ID without a record.
func (rd *readers) whyMissing(ref api.InstanceRef) error {
	return rd.state.read(func(s partition.Reader) error {
		past, err := partition.ReadPast(s, rd.cfg.secret(), partition.NewAddress(rd.cfg.Partition, ref.Hub, ref.ID), nil)
		if old := past.Run; old != nil {
			return fmt.Errorf("%w: %q was %v at %s, and retention has deleted it", api.ErrRetired, old.Name, old.Status, old.Completed.Format(time.RFC3339))
		}
		return cmp.Or(err, api.ErrNotFound)
	})
}

// mayDiffer reports whether a start is refused for its input. The first digest may have been made in another way. A child
// has none, and neither has a run from before format level 8. Then the history has the first input, until the run
// continues as new. A client that has made its own digest reads that input after the refusal, and compares it.
func (r *startCommand) mayDiffer(is *instances, in *loadedInstance, run *partition.Record) (bool, error) {
	if run.Input.Comparable(r.InputDigest) || run != in.record || run.FirstExecution != "" {
		return run.Input.Differs(r.InputDigest), nil
	}
	if !r.InputDigest.IsPlain() {
		fromOutbox := r.Identity.Receipt && !r.Identity.Direct // no client waits for it
		return !fromOutbox, nil
	}
	first, err := firstEvents(&is.state, in.addr, run)
	for _, e := range first {
		if started, ok := e.Body.(*history.ExecutionStarted); ok {
			return steady.DigestOf(started.Input, is.now).Differs(r.InputDigest), err
		}
	}
	return false, err
}

// refuseStart answers the start of another orchestration or of an entity, because a run has or had the ID. If nobody
// waits for that answer, the start is kept for people, like a dropped event.
func (dl *delivery) refuseStart(in *loadedInstance, old *partition.Record, started *history.ExecutionStarted, from history.InstanceID, unclear bool) error {
	if in.fresh { // the refusal depends on a start that is not written yet
		if err := dl.instances.store(in); err != nil {
			return err
		}
	}
	refusal := partition.RefuseStart(in.addr, old, started)
	if refusal == nil {
		if in.record != nil {
			dl.noteMismatch(in, started.Name)
		}
		if from == "" {
			return nil
		}
		return dl.failedSignals.keepStart(in, old, from, started)
	}
	if failed, ok := refusal.Event.Body.(*history.SubOrchestrationInstanceFailed); ok {
		failed.Failure.MayHaveActed = unclear
	}
	return dl.lanes.send([]partition.OutboxMessage{*refusal})
}

// keepStart adds a detached start whose ID was in use to the open entry.
func (fs *failedSignals) keepStart(in *loadedInstance, old *partition.Record, from history.InstanceID, started *history.ExecutionStarted) error {
	why := &history.Failure{Type: history.FailureExists, NonRetriable: true, Message: fmt.Sprintf(
		"%q wanted to start %q, but the ID belongs to a run of %q that is %s", from, started.Name, old.Name, old.ShownStatus())}
	return fs.keep(in, history.FailedSignal{Operation: "start " + started.Name, Time: fs.now, Input: started.Input, Failure: why})
}

// freeIDs removes some marks that retention has left in a task hub. They count as one instance.
func (d *hubDeletion) freeIDs(hub history.TaskHub) (int, error) {
	found, err := partition.HasMarks(&d.state, d.cfg.Partition, hub)
	if !found || err != nil || d.logBusy() {
		return 0, err
	}
	if d.freedUntil[hub], err = partition.FreeIDs(&d.state, d.cfg.Partition, hub, d.freedUntil[hub]); d.freedUntil[hub] == nil {
		delete(d.freedUntil, hub)
	}
	return 1, err
}
