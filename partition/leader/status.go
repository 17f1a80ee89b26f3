package leader

import (
	"bytes"
	"context"
	"errors"
	"slices"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition"
)

// Status reads an instance. The answer is linearizable.
func (l *Leader) Status(ctx context.Context, req api.StatusRequest) (api.Instance, error) {
	if err := l.loop.readers.confirm(ctx); err != nil {
		return api.Instance{}, err
	}
	in, err := l.loop.readers.statusWithin(ctx, req)
	if errors.Is(err, api.ErrNotFound) {
		return in, l.loop.readers.whyMissing(req.Instance)
	}
	if err == nil && !in.Status.Ended() && l.loop.readers.disksFull() {
		in.Causes, in.Waiting = append(in.Causes, fullDisks), append(in.Waiting, fullDisks.String())
	}
	if err == nil && !in.Status.Ended() && l.loop.readers.inFreeze.Load() && !slices.ContainsFunc(in.Causes, delaysFreeze) {
		in.Causes, in.Waiting = append([]history.Cause{frozenCluster}, in.Causes...), append([]string{frozenCluster.String()}, in.Waiting...)
	}
	if err == nil && !in.Status.Ended() && l.loop.readers.paused() {
		in.Causes, in.Waiting = append([]history.Cause{pausedCluster}, in.Causes...), append([]string{pausedCluster.String()}, in.Waiting...)
	}
	return in, err
}

// status reads an instance from the applied state.
func (rd *readers) status(req api.StatusRequest) (api.Instance, error) {
	return rd.readInstance(req.Instance, func(s partition.Reader, addr partition.Address, rec *partition.Record, in *api.Instance) error {
		return addRequested(s, addr, rec, req, in)
	})
}

// addRequested is the [addDetails] of a request for the status.
func addRequested(s partition.Reader, addr partition.Address, rec *partition.Record, req api.StatusRequest, in *api.Instance) error {
	if err := req.Run.Check(rec.StartedAs()); err != nil {
		return err
	}
	if req.Execution != "" && req.Execution != rec.Execution {
		return describeEarlier(s, addr, rec, req, in)
	}
	return addPayloads(s, addr, rec, req.Payloads, in)
}

// describeEarlier replaces the description of an instance by that of an earlier execution.
func describeEarlier(s partition.Reader, addr partition.Address, rec *partition.Record, req api.StatusRequest, in *api.Instance) error {
	i := slices.IndexFunc(rec.Earlier, func(e partition.Earlier) bool { return e.ID == req.Execution })
	if i < 0 {
		return api.ErrNotFound
	}
	e, old := rec.Earlier[i], rec.Of(req.Execution)
	*in = api.Instance{Ref: in.Ref, Execution: e.ID, Version: e.Version, Updated: e.Ended, Completed: e.Ended, HistoryEvents: e.Events, Release: e.Release}
	h := partition.HistoryReader{Address: addr, Execution: old.StoredAs(), Omit: func(e history.Event) bool {
		kind := e.Body.Kind()
		return !req.Payloads || kind != history.KindExecutionStarted && kind != history.KindExecutionCompleted
	}}
	for _, episode := range []int64{0, old.Episodes - 1} {
		events, err := h.Episode(s, episode)
		if err != nil {
			return err
		}
		for _, event := range events {
			switch b := event.Body.(type) {
			case *history.ExecutionStarted:
				in.Name, in.Created, in.Input, in.Tags, in.Parent = b.Name, event.Time, b.Input, b.Tags, b.Parent
			case *history.ExecutionCompleted:
				in.Status, in.Output, in.Failure = b.Status, b.Result, b.Failure
			}
		}
	}
	if !req.Payloads {
		in.Input, in.Output = nil, nil
	}
	return nil
}

// addDetails adds to the description of an instance what its record does not tell.
type addDetails func(partition.Reader, partition.Address, *partition.Record, *api.Instance) error

// readInstance reads an instance from the applied state; add fills in details. The rows of an instance that has
// ended change only with its record. So if that is the same before and after, they fit together. Any other read
// takes a snapshot, which costs more: attempts change rows without the record.
func (rd *readers) readInstance(ref api.InstanceRef, add addDetails) (in api.Instance, err error) {
	addr := partition.NewAddress(rd.cfg.Partition, ref.Hub, ref.ID)
	unchanged := false
	err = rd.state.read(func(s partition.Reader) error {
		before, err := s.Get(addr.RecordKey())
		if err != nil {
			return err
		}
		if unchanged = before == nil; unchanged {
			return api.ErrNotFound
		}
		rec, err := partition.DecodeRecord(before)
		if err != nil || !rec.Status.Ended() {
			return err
		}
		var readErr error
		in, readErr = rd.instanceOf(s, addr, ref, rec, add)
		after, err := s.Get(addr.RecordKey())
		unchanged = bytes.Equal(before, after)
		return errors.Join(readErr, err)
	})
	if unchanged || errors.Is(err, api.ErrNotLeading) {
		return in, err
	}
	err = rd.state.readSnapshot(func(s partition.Reader) error {
		record, err := partition.ReadRecord(s, addr)
		if err == nil {
			in, err = rd.instanceOf(s, addr, ref, record, add)
		}
		return err
	})
	return in, err
}

// instanceOf describes the instance with the given record, which may be nil.
func (rd *readers) instanceOf(s partition.Reader, addr partition.Address, ref api.InstanceRef, rec *partition.Record, add addDetails) (api.Instance, error) {
	if rec == nil || rec.Entity != nil {
		return api.Instance{}, api.ErrNotFound
	}
	in, err := rd.withDetails(s, addr, ref, rec, add)
	if err != nil {
		return api.Instance{}, err
	}
	if rec.Status != history.Completed {
		if in.HasDroppedEvents, err = partition.HasFailedSignals(s, addr); err != nil {
			return api.Instance{}, err
		}
	}
	for _, e := range rec.Earlier {
		in.Earlier = append(in.Earlier, e.EarlierExecution)
	}
	return *in, nil
}

// withDetails describes an instance that has a record.
func (rd *readers) withDetails(s partition.Reader, addr partition.Address, ref api.InstanceRef, rec *partition.Record, add addDetails) (*api.Instance, error) {
	in := describe(ref, rec)
	if err := rd.addCauses(s, addr, rec, &in); err != nil {
		return nil, err
	}
	if err := addUntaken(s, addr, rec, &in); err != nil {
		return nil, err
	}
	return &in, add(s, addr, rec, &in)
}

// describe returns what the record alone tells.
func describe(ref api.InstanceRef, rec *partition.Record) api.Instance {
	return api.Instance{
		Ref: ref, Execution: rec.Execution, Name: rec.Name, Version: rec.Version, Status: rec.ShownStatus(),
		Created: rec.Created, Updated: rec.Updated, Completed: rec.Completed, ScheduledStart: rec.ScheduledStart,
		Tags: rec.Tags, Parent: rec.Parent, HistoryEvents: rec.Events, Parked: parkedText(rec), Queue: rec.Place.KnownQueue(),
		Deadline: rec.Deadline, CancelRequested: rec.CancelRequested, CancelReason: rec.CancelReason, BelowSaga: rec.Parent != nil, Restarts: rec.Restarts,
		Suspended: rec.Suspended, SuspendReason: rec.SuspendReason, SuspendsChildren: rec.SuspendsChildren, HasBatch: rec.HasBatch,
		Ancestors: rec.Ancestors, FirstCreated: rec.FirstCreated, ForkOf: rec.ForkOf, OnWorker: rec.Worker != nil, Quiet: rec.Quiet, Begun: rec.Status != history.Pending,
		ToCheck: rec.ToCheck(), KeptForCheck: rec.KeptForCheck(), Edition: rec.Edition, Release: rec.Releases.Last, OtherReleases: rec.Releases.Others,
	}
}

// addPayloads adds the failure, and if wanted is set, the custom status, input and output.
func addPayloads(s partition.Reader, addr partition.Address, rec *partition.Record, wanted bool, in *api.Instance) error {
	var first []history.Event
	if wanted {
		var err error
		if first, err = firstEvents(s, addr, rec); err != nil {
			return err
		}
		for _, e := range first {
			if started, ok := e.Body.(*history.ExecutionStarted); ok {
				in.Input = started.Input
			}
		}
		if err := addCustomStatus(s, addr, rec, in); err != nil {
			return err
		}
	}
	return addOutcome(s, addr, rec, wanted, first, in)
}

// firstEvents returns the events of the execution's first episode. If that has not run yet, it
// returns the stored start.
func firstEvents(s partition.Reader, addr partition.Address, rec *partition.Record) ([]history.Event, error) {
	if rec.Episodes > 0 {
		return partition.ReadEpisode(s, addr, rec.StoredAs(), 0)
	}
	var events []history.Event
	err := partition.ScanInbox(s, addr, func(m *partition.InboxMessage) bool {
		if m.Event.Body.Kind() == history.KindExecutionStarted {
			events = append(events, m.Event)
		}
		return events == nil
	})
	return events, err
}

func addCustomStatus(s partition.Reader, addr partition.Address, rec *partition.Record, in *api.Instance) (err error) {
	if rec.CustomStatus != 0 {
		in.CustomStatus, err = partition.ReadCustomStatus(s, addr)
	}
	return err
}

// addOutcome adds the failure of an instance that has ended, and its output if that is wanted.
// first holds the events of its first episode if they were read; otherwise it is nil.
func addOutcome(s partition.Reader, addr partition.Address, rec *partition.Record, wanted bool, first []history.Event, in *api.Instance) error {
	if !rec.Status.Ended() || !wanted && rec.Status == history.Completed {
		return nil
	}
	last := first
	if last == nil || rec.Episodes != 1 {
		var err error
		if last, err = partition.ReadEpisode(s, addr, rec.StoredAs(), rec.Episodes-1); err != nil {
			return err
		}
	}
	setOutcome(in, last, wanted)
	return nil
}

// setOutcome adds the failure, and the output if that is wanted, from the events of the last
// episode.
func setOutcome(in *api.Instance, last []history.Event, output bool) {
	if len(last) == 0 {
		return
	}
	done, ok := last[len(last)-1].Body.(*history.ExecutionCompleted)
	if !ok {
		return
	}
	in.Failure = done.Failure
	if output {
		in.Output = done.Result
	}
}
