package leader

import (
	"bytes"
	"log/slog"
	"slices"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/internal/private"
	"github.com/reprise-run/reprise/internal/reason"
	"github.com/reprise-run/reprise/partition"
)

// parking parks instances that cannot continue, and tries them again when the reason may be gone.
type parking struct {
	*base
	instances    *instances
	episodes     *episodes
	backpressure *backpressure
	trials       *trials
	workerScan   *workerScan
	flags        *flags

	scans           []parkedScan // still to be done, one after the other
	bindingsChanges uint64       // how often the bindings have changed
	belowLevel      bool         // an instance was parked until the format level rises
	// oversized are the instances whose turns ended earlier leaderships.
	oversized map[api.InstanceRef]*OversizedError
}

// parkedScan tries the parked instances in a range of keys again.
type parkedScan struct {
	from, to []byte
	// entity or lane is what the instances wait for, if they wait for room.
	entity *api.InstanceRef
	lane   *heldSenders
	// behind is set if the instances did not run because others did not yield.
	behind *partition.Parked
	// probe: only the first of the instances that wait for a name is tried. If the name is
	// bound by now, the others follow; see resumed.
	probe bool
	// held: only the instances are tried whose code may end the process.
	held bool
}

// ParkedMessage is the message with which a leader logs that it has parked an instance. The
// package reprisetest recognises the line by it. Only there does it have the text of the reason.
const ParkedMessage = "parked instance"

// UnboundLevel is the level of that message if no node has the code. There may be many such
// instances, so production does not log them. Nothing else is logged at this level.
const UnboundLevel = slog.LevelDebug + 1

// parkedFor returns the row of an instance that waits for code. why may refine the cause.
func parkedFor(in *loadedInstance, cause partition.ParkCause, why reason.Reason, text string) partition.Parked {
	return partition.Parked{Cause: cause, Name: in.record.Name, Version: in.record.Version, Reason: text, Why: why}
}

// parkedBy returns that row for an error of an executor.
func parkedBy(in *loadedInstance, cause partition.ParkCause, err error) partition.Parked {
	return parkedFor(in, cause, contract.ReasonOf(err), err.Error())
}

// park parks an instance until there is other code for it than that of the programs that ran it.
// It stores all its messages. The cause is all that programs learn; else see [parkedFor].
func (pk *parking) park(in *loadedInstance, cause partition.ParkCause, text string, programs []string) error {
	return pk.parkAs(in, parkedFor(in, cause, reason.Reason{}, text), programs)
}

// parkUntilRoom parks an instance until there is room for the messages that it sends.
func (pk *parking) parkUntilRoom(in *loadedInstance, e *noRoomError) error {
	pk.belowLevel = pk.belowLevel || e.name == partition.BelowLevel
	return pk.parkAs(in, partition.Parked{Cause: partition.NoRoom, Name: e.name, Reason: e.reason}, nil)
}

// parkAfter parks an instance whose job found no code that fits. If the bindings have changed
// since the job began, the instance is tried again at once.
func (pk *parking) parkAfter(j *job, p partition.Parked) error {
	pk.noteReleaseOfJob(j)
	in, why := j.instance, p.Cause
	var programs []string
	switch {
	case why == partition.CodecFailed, (why == partition.Nondeterministic || why == partition.NeedsDecision) && in.record.Worker != nil: // SDKs name no program
		programs = []string{anyProgram}
	case why != partition.Unbound:
		programs = pk.programsFor(why, in.record.Name)
	}
	// The flag is read after the programs: if they are newer than the job, it was set before.
	if j.bindings != pk.bindingsChanges || pk.flags.hasBindings() {
		if err := pk.parkAs(in, p, nil); err != nil {
			return err
		}
		pk.instances.requestTurn(in)
		return nil
	}
	if err := pk.parkAs(in, p, programs); err != nil {
		return err
	}
	in.probe = false
	return nil
}

// programsFor returns the programs that run an instance when it is tried again. If code does not fit
// the history, the executor asks the next program. In all other cases only the first one runs.
func (pk *parking) programsFor(cause partition.ParkCause, name string) []string {
	programs := pk.cfg.Programs(name)
	if (cause == partition.Stuck || cause == partition.Unrecordable) && len(programs) > 1 {
		return programs[:1]
	}
	return programs
}

// recover parks the instances whose turns ended earlier leaderships, and plans to try all others.
func (pk *parking) recover() error {
	for _, e := range pk.cfg.Oversized {
		in, err := pk.instances.load(e.Instance)
		if err != nil {
			return err
		}
		if in.record == nil || in.record.Status.Ended() {
			continue // it may start again, and its first turn may be as large
		}
		if _, err := pk.parkOversized(in); err != nil {
			return err
		}
	}
	return pk.retryAll()
}

// parkOversized parks an instance whose turn ended an earlier leadership. It is tried again by
// other code, like one that did not yield.
func (pk *parking) parkOversized(in *loadedInstance) (parked bool, err error) {
	e := pk.oversized[in.ref]
	if e == nil {
		return false, nil
	}
	delete(pk.oversized, in.ref)
	return true, pk.park(in, partition.Stuck, e.reason(), pk.programsFor(partition.Stuck, in.record.Name))
}

// maxTried is how many programs the row of a parked instance names: the last ones.
const maxTried = 8

// parkAs parks an instance. programs could not continue it.
func (pk *parking) parkAs(in *loadedInstance, p partition.Parked, programs []string) error {
	if p = p.Stored(); p.HoldsOnlyThisRun() {
		if err := pk.episodes.stepAside(in); err != nil {
			return err
		}
	}
	before := in.record.Parked
	stays := before.Cause == p.Cause && before.Name == p.Name && before.Version == p.Version
	var tried []string
	if stays {
		var err error
		if tried, err = partition.ReadTried(&pk.state, in.addr, before); err != nil {
			return err
		}
		if before.Reason == p.Reason && !isNewTo(programs, tried) {
			return pk.instances.store(in) // trying it again has not helped
		}
	}
	tried = slices.DeleteFunc(tried, func(program string) bool { return slices.Contains(programs, program) })
	tried = append(tried, programs...)
	tried = tried[max(len(tried)-maxTried, 0):]
	if p.Cause != partition.Unbound {
		pk.resumed(in)
	}
	if err := pk.instances.removeReplaced(in); err != nil {
		return err
	}
	all := in.messages
	if in.entity != nil {
		all = in.entity.unstoredMessages()
	} else if in.job != nil {
		all = append(append([]*message(nil), in.job.messages...), in.messages...)
	}
	if pk.cfg.formatLevel() >= partition.WaitsLevel {
		partition.NoteParked(in.record, pk.now)
	}
	if err := partition.Park(&pk.state, in.addr, in.record, p, tried, inboxMessages(all), pk.now); err != nil {
		return err
	}
	in.entity.markStored(in)
	pk.instances.markWritten(in, all)
	pk.tell(in, p, before, stays)
	return nil
}

// tell counts and logs that an instance was parked. If it stays parked for the same cause, only a
// new reason is told.
func (pk *parking) tell(in *loadedInstance, p, before partition.Parked, stays bool) {
	if p.LacksMemory() {
		p.Cause = partition.NoMemory
	}
	if p.MayEndProcess() {
		p.Cause = partition.EndsProcess
	}
	if !stays {
		pk.stats.Parked++
		if m := pk.cfg.Meter; m != nil {
			m.Parked(p.Cause)
		}
	}
	if p.Reason == before.Reason || p.Cause == partition.NoRoom { // there may be many of these
		return
	}
	level, message := slog.LevelWarn, ParkedMessage
	switch {
	case p.Cause == partition.Unbound:
		level = UnboundLevel
	case p.Cause == partition.NeedsDecision: // the code may be right, so it fails no test
		message = "parked instance for a decision after its rewind"
	case p.Cause == partition.CodecFailed && !p.Why.Code.IsOfType(): // that may pass, so it fails no test
		message = "parked instance until its codec works"
	}
	pk.logger.Log(pk.ctx, level, message, "instance", in.addr.String(), "name", in.record.Name, "version", in.record.Version,
		"code", string(in.record.Parked.WithCode().Why.Code), private.StepsAttr(p.Recorded, p.Decided, p.Site), private.Text("reason", parkedText(in.record)))
}

// parkedText says why an instance is parked. If its code does not fit, a second line names the ways out.
func parkedText(r *partition.Record) string {
	p := r.Parked
	if p.Why.Code == reason.OtherOrder {
		return p.Reason + "\n" + history.WaysOutOfOrder
	}
	if p.Cause == partition.Nondeterministic && p.Why.Code != reason.PanickedInReplay && r.Worker == nil && !history.InstanceID(p.Name).IsEntity() {
		return p.Reason + "\n" + history.WaysOut
	}
	return p.Reason
}

// bindingsChanged tries parked instances again, because nodes bind other names or run other
// programs.
func (pk *parking) bindingsChanged() error {
	pk.bindingsChanges++
	return pk.retryAll()
}

// retryOnWorkers tries the instances again that wait for a worker.
func (pk *parking) retryOnWorkers() {
	pk.bindingsChanges++
	pk.workerScan.plan()
}

// retryAll plans to try all parked instances again.
func (pk *parking) retryAll() error {
	// The new scans cover all earlier ones, except those for instances that did not run.
	pk.scans = slices.DeleteFunc(pk.scans, func(s parkedScan) bool { return s.behind == nil })
	for _, why := range []partition.ParkCause{partition.Unbound, partition.NoRoom} {
		from, to := partition.ParkedRange(pk.cfg.Partition, why)
		pk.scans = append(pk.scans, parkedScan{from: from, to: to, probe: why == partition.Unbound})
	}
	pk.scanHeld()
	pk.workerScan.plan()
	return pk.trials.restart()
}

// scanBehind plans to try the instances that were parked without running.
func (pk *parking) scanBehind(p partition.Parked) {
	from, to := partition.ParkedNameRange(pk.cfg.Partition, p)
	pk.scans = append(pk.scans, parkedScan{from: from, to: to, behind: &p})
}

// scanWaitingForLane plans to try the instances again that wait for room in a lane.
func (pk *parking) scanWaitingForLane(name string, lane *heldSenders) {
	from := lane.from
	*lane = heldSenders{}
	pk.scanWaitingForRoom(name, parkedScan{lane: lane}, from)
}

// scanWaitingForRoom plans to try the instances again that wait for room under a name. It
// begins at from, where the last scan stopped, so that every instance gets its chance. scan
// says for which entity or lane the instances wait.
func (pk *parking) scanWaitingForRoom(name string, scan parkedScan, from []byte) {
	first, last := partition.ParkedNameRange(pk.cfg.Partition, partition.Parked{Cause: partition.NoRoom, Name: name})
	if from == nil {
		from = first
	}
	behind, before := scan, scan
	behind.from, behind.to = from, last
	pk.scans = append(pk.scans, behind)
	if !bytes.Equal(first, from) {
		before.from, before.to = first, from
		pk.scans = append(pk.scans, before)
	}
}

// levelDue: the instances that wait for the format level are tried again when it has risen.
func (pk *parking) levelDue() time.Duration {
	if pk.belowLevel && pk.cfg.formatLevel() < history.NewestLevel {
		return pk.uptime + time.Second // only wakes the loop, because nothing tells it of a new level
	}
	return dueIf(pk.belowLevel)
}

func (pk *parking) scanBelowLevel() error {
	pk.belowLevel = false
	pk.scanWaitingForRoom(partition.BelowLevel, parkedScan{}, nil)
	return nil
}

// due: few instances are tried again at a time, so that others need not wait behind them.
func (pk *parking) due() time.Duration {
	if len(pk.scans) == 0 || pk.instances.manyRest() {
		return never
	}
	if pk.scans[0].probe {
		return dueIf(pk.instances.retried < pk.cfg.Limits.Episodes)
	}
	return dueIf(pk.instances.retried == 0) // or there would be many short pages
}

// retryPage tries the next page of parked instances again.
func (pk *parking) retryPage() error {
	for pk.due() == atOnce {
		scan := &pk.scans[0]
		if pk.isInVain(scan) {
			pk.scans = pk.scans[1:]
			continue
		}
		done, err := pk.scanPage(scan)
		if err != nil {
			return err
		}
		if !done {
			return nil
		}
		pk.scans = pk.scans[1:]
	}
	return nil
}

// isInVain reports whether the instances of a scan would be parked again at once.
func (pk *parking) isInVain(scan *parkedScan) bool {
	if scan.behind != nil && !pk.episodes.mayRun(scan.behind.Name) {
		pk.episodes.waitBehind(scan.behind.Name, *scan.behind)
		return true
	}
	return pk.backpressure.isStillFull(scan)
}

// scanPage tries the next instances of a scan again, and reports whether they were the last.
func (pk *parking) scanPage(scan *parkedScan) (done bool, err error) {
	limit := pk.cfg.Limits.Episodes
	if scan.probe {
		limit = 1
	}
	wanted := func([]string) bool { return true }
	if scan.behind != nil { // others with this name did run, and did not yield
		programs := pk.programsFor(scan.behind.Cause, scan.behind.Name)
		wanted = func(tried []string) bool { return isNewTo(programs, tried) && !slices.Contains(tried, didNotYield) }
	}
	if scan.held {
		wanted = isHeldRow
	}
	keys, next, err := pk.nextParked(scan.from, scan.to, limit, wanted)
	if err != nil {
		return true, err
	}
	scan.from = next
	for _, key := range keys {
		addr, p, err := partition.ParseParkedKey(key)
		if err != nil {
			return true, err
		}
		in, err := pk.instances.load(api.InstanceRef{Hub: addr.Hub, ID: addr.ID})
		if err != nil {
			return true, err
		}
		if in.record != nil && in.record.IsSuspended() {
			continue // it is tried when it is resumed
		}
		if in.record != nil && in.record.Parked.Cause == p.Cause {
			in.probe = in.probe || scan.probe
			pk.instances.retry(in)
		}
		if scan.probe {
			_, scan.from = partition.ParkedNameRange(pk.cfg.Partition, p)
		}
	}
	return scan.from == nil, nil
}

// nextParked reads a page of parked instances, and returns the keys of up to limit of them. wanted
// decides by the programs that have tried an instance. next is where the next page begins; nil: there
// is none.
func (pk *parking) nextParked(from, to []byte, limit int, wanted func(tried []string) bool) (keys [][]byte, next []byte, err error) {
	next, err = pk.state.Page(from, to, func(key, value []byte) (bool, error) {
		tried, err := partition.DecodeTried(value)
		if err == nil && wanted(tried) {
			keys = append(keys, bytes.Clone(key))
		}
		return len(keys) < limit, err
	})
	return keys, next, err
}

// resumed is called when there is code for an instance. If the instance was tried for all that
// wait for the same name, the others are tried now.
func (pk *parking) resumed(in *loadedInstance) {
	if !in.probe {
		return
	}
	in.probe = false
	if in.record.Parked.Cause != partition.Unbound {
		return
	}
	from, to := partition.ParkedNameRange(pk.cfg.Partition, in.record.Parked)
	pk.scans = append(pk.scans, parkedScan{from: from, to: to})
}

// probeAnother is called when the server ends an instance. If the instance was tried for all that
// wait for the same name, another one must find out now whether the name is bound.
func (pk *parking) probeAnother(in *loadedInstance) {
	if !in.probe {
		return
	}
	in.probe = false
	from, to := partition.ParkedNameRange(pk.cfg.Partition, in.record.Parked)
	pk.scans = append(pk.scans, parkedScan{from: from, to: to, probe: true})
}
