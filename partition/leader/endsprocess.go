package leader

import (
	"slices"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/internal/reason"
	"github.com/reprise-run/reprise/partition"
)

// Executors know which code has ended processes, and when it gets its next try. The leader only parks what they
// refuse, and asks again after [Leader.BindingsChanged]. A refusal costs no replay.

// endsProcess stands in the row of a held instance, after the programs.
const endsProcess = "ends the process"

func isHeldRow(tried []string) bool { return slices.Contains(tried, endsProcess) }

// suspectPace lets the turns of a suspect begin only when the one before is committed. Otherwise a turn that ends
// the process would take the harmless ones before it along, and these would be blamed.
type suspectPace struct {
	turns     int  // for so many more
	committed bool // the next one may begin
}

// suspectTurns is enough for the operations of one run, which a suspect gets one by one.
const suspectTurns = maxRunOperations + 1

// awaitCommit reports whether the next turn of a suspect has to wait. Then it is requested again later.
func (ep *episodes) awaitCommit(in *loadedInstance) bool {
	if in.suspect.committed {
		in.suspect = suspectPace{turns: in.suspect.turns - 1}
		return false
	}
	in.resting = true
	ep.whenCommitted(func() {
		in.resting, in.suspect.committed = false, true
		ep.instances.checkIdle(in)
		ep.instances.requestTurn(in)
	})
	return true
}

// hold parks an instance whose job got an [contract.ErrEndsProcess].
func (pk *parking) hold(j *job) error {
	in, text := j.instance, reason.EndsProcess.Unwrapped(j.err.Error())
	p := parkedFor(in, partition.Stuck, reason.EndsProcess.With(), text)
	if err := pk.parkAs(in, p, append(slices.Clone(pk.cfg.Programs(in.record.Name)), endsProcess)); err != nil {
		return err
	}
	if j.bindings != pk.bindingsChanges { // it may have been released meanwhile
		pk.instances.requestTurn(in)
	}
	return nil
}

// scanHeld plans to ask again for all held instances.
func (pk *parking) scanHeld() {
	from, to := partition.ParkedRange(pk.cfg.Partition, partition.Stuck)
	pk.scans = append(pk.scans, parkedScan{from: from, to: to, held: true})
}

// resolveOperation gives the next operation of an entity an outcome without running it, if the entity is held, the
// operation panics, or no code runs it. The state stays. Only a held one may have acted outside.
func (r *resolveCommand) resolveOperation(l *loop, q *request, in *loadedInstance) error {
	if in.record == nil {
		l.answers.conclude(q, api.StartAnswer{}, api.ErrNotFound)
		return nil
	}
	hasBegun := in.record.Parked.MayEndProcess()
	if p := in.record.Parked; !hasBegun && p.Cause != partition.Unbound && p.Cause != partition.OperationUnbound && p.Cause != partition.Panicked {
		l.answers.conclude(q, api.StartAnswer{}, notHeld)
		return nil
	}
	if j := in.job; j != nil { // a try; its result is ignored
		in.job = nil
		in.entity.putBack(in.record, j.messages)
	}
	if err := l.instances.loadInbox(in); err != nil {
		return err
	}
	state, err := partition.ReadState(&l.state, in.addr, in.record)
	if err != nil {
		return err
	}
	j := &job{instance: in, began: l.now, messages: in.entity.takeOperations(in.record, 1)}
	if len(j.messages) == 0 {
		l.instances.requestTurn(in)
		l.answers.conclude(q, api.StartAnswer{}, notHeld)
		return nil
	}
	if err := l.instances.restorePayloads(in, j.messages); err != nil {
		return err
	}
	j.entity = &contract.EntityRequest{State: state, Operations: []history.Event{j.messages[0].Event}}
	l.tracer.traceOperations(j.entity.Operations)
	if r.Failure != nil {
		f := *r.Failure.Bounded()
		f.NonRetriable, f.MayHaveActed = true, f.MayHaveActed || hasBegun
		l.entities.failFirst(in, j, &f)
	} else {
		j.batch = history.Batch{State: state, Results: []history.OperationResult{{Result: r.Result}}}
	}
	l.answers.conclude(q, api.StartAnswer{}, nil) // first: the answer must be in the entry of the run
	return l.entities.recordRun(in, j)
}

var notHeld = &busyActivity{"the entity is not quarantined and does not wait for code, so it has no operation to resolve"}
