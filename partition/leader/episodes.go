package leader

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/batch"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/internal/reason"
	"github.com/reprise-run/reprise/partition"
)

// episodes runs the code of orchestrators on goroutines beside the loop, and records what it
// decided.
type episodes struct {
	*base
	instances    *instances
	entities     *entities
	parking      *parking
	activities   *activities
	timers       *timers
	lanes        *lanes
	delivery     *delivery
	backpressure *backpressure
	answers      *answers
	tracer       *tracer
	readers      *readers
	workerLines  *workerLines
	memoryLines  *memoryLines
	heldEvents   *heldEvents

	// spawn executes a job beside the loop. [Leader.Run] sets it.
	spawn     func(*job)
	running   int    // jobs
	jobs      []*job // by their begin, without those in slow; ended ones leave when they come first
	slow      []*job // have run for longer than [slowEpisode]
	hanging   int    // of those in slow; they take no place
	slowNames map[string]*slowJobs
	jobClock  jobClock
	requested uint64        // episodes so far
	reported  time.Duration // the queues were last reported then, by the loop's uptime

	dropped map[api.InstanceRef][]*job        // of open instances; see strayturns.go
	lost    map[api.InstanceRef]time.Duration // when a job was cut off, by the loop's uptime
}

// job is work beside the loop: an episode, the operations of an entity, or queries.
type job struct {
	instance *loadedInstance // its job field says whether it still waits for this one
	line     *workerLine     // whose place it takes; nil: a common one
	queue    *turnQueue      // counts it
	counted  *workCount      // counts it while it runs
	messages []*message      // that the episode or the operations take
	began    time.Time       // the partition's clock, which the code sees
	since    time.Duration   // the loop's uptime
	time     jobTime
	awaited  bool // by entries; see [workerGathering]
	slow     bool
	hangs    bool // has run for longer than [Limits].Stuck; not set for queries
	done     bool
	bindings uint64 // how often the bindings had changed when the job began
	claim    claim  // its memory
	returned func() // from [Config].TurnRunsOn, or nil

	countedAs string // in slowNames; set if it is slow

	overtaken []history.EventCount // that of the note with which the episode begins

	asked   contract.AskedRelease
	lostEnd bool          // see [contract.EpisodeRequest].LostEnd
	early   *earlyEpisode // has come with one of its messages
	request contract.EpisodeRequest
	entity  *contract.EntityRequest // set for operations; then request has only the key and the name
	queries []*query                // set for queries

	// The result. Its goroutine writes it before it gives the job back.
	episode    history.Episode
	batch      history.Batch
	err        error
	cutOff     bool     // by the end of the leadership, or the loss of its host
	unanswered []*query // for lack of memory

	// See staging.go.
	bases    partition.PayloadBases
	staging  atomic.Bool
	staged   []func()
	sketches partition.Sketches
}

// due: an episode starts as soon as there is room.
func (ep *episodes) due() time.Duration {
	switch {
	case ep.nextLine() != nil:
		return atOnce
	case ep.space.now == NoSpace && ep.instances.runnable.length > 0:
		return ep.space.next
	}
	return never
}

// nextLine returns the line whose first instance has room now, or nil. Slow jobs take none, up to a
// limit, and those that hang never do.
func (ep *episodes) nextLine() *turnLine {
	if ep.running-ep.hanging >= ep.maxJobs() {
		return nil
	}
	return ep.instances.runnable.next(ep.running - len(ep.slow))
}

// maxJobs bounds the jobs, including slow ones.
func (ep *episodes) maxJobs() int { return 16 * ep.cfg.Limits.Episodes }

// startReady starts jobs for runnable instances while there is room.
func (ep *episodes) startReady() error {
	for line := ep.nextLine(); line != nil; line = ep.nextLine() {
		in := ep.instances.nextRunnable(line)
		if ep.startQueries(in) {
			continue
		}
		before := ep.state.open.size()
		if err := ep.startTurn(in, ep.workerLines.lineFor(in)); err != nil {
			return err
		}
		if ep.state.open.size() == before { // otherwise it was parked or stored, and so may any number of others
			continue
		}
		if err := ep.proposeIfFull(); err != nil || ep.logBusy() {
			return err
		}
	}
	return nil
}

// startTurn starts the next turn of an instance, if it has one. line is nil unless a worker would run it.
func (ep *episodes) startTurn(in *loadedInstance, line *workerLine) error {
	wanted := in.wantsTurn
	in.wantsTurn = false
	if !wanted || ep.instances.loaded[in.ref] != in || in.record == nil || in.record.Status.Ended() || in.job != nil {
		ep.instances.checkIdle(in)
		return nil
	}
	if in.record.IsStopped() {
		return placeChecks{ep}.startCheck(in)
	}
	if in.record.SuspensionDue() {
		ep.instances.checkIdle(in)
		return ep.followAncestor(in, in.record.Above)
	}
	if in.suspect.turns > 0 && ep.awaitCommit(in) {
		return nil
	}
	if err := ep.instances.loadInbox(in); err != nil {
		return err
	}
	if in.record.Place.IsIdle() && in.needsTurn() {
		return ep.wakeIdle(in)
	}
	parked, err := ep.parking.parkOversized(in)
	switch {
	case err != nil:
		return err
	case parked:
		ep.instances.checkIdle(in)
	case in.entity != nil:
		return ep.entities.startNext(in, line)
	case len(in.messages) == 0 && !in.extraTurn:
		defer ep.afterQueries(in)
		return ep.freeIfIdle(in)
	case in.onlyDeferred():
		defer ep.afterQueries(in)
		return errors.Join(ep.instances.store(in), ep.freeIfIdle(in))
	case in.beforeLocal() && in.unapplied > 0:
		in.wantsTurn = true // it is queued again when its last turn is applied
	case ep.workerLines.mustWait(line, in):
		return ep.workerLines.wait(line, in)
	case !ep.mayStart(in):
		ep.instances.checkIdle(in)
		return ep.parkBehind(in)
	case in.beforeLocal() && (in.suspendsSoon || ep.activities.handsOver()):
		in.suspendsSoon = false
		return ep.instances.retryLater(in)
	case in.record.UntriedIn != 0:
		return ep.removeUntried(in)
	default:
		return ep.start(in, line)
	}
	return nil
}

// start starts an episode with the messages of an instance.
func (ep *episodes) start(in *loadedInstance, line *workerLine) error {
	if in.overtakesUnstored() {
		if err := ep.instances.store(in); err != nil {
			return err
		}
	}
	n, note := in.nextMessages(ep.now)
	if in.record.RanksOvertaken && slices.ContainsFunc(in.messages[:n], (*message).isRewind) {
		note.Overtaken = in.storedEvents()
	}
	j := &job{line: line, messages: slices.Clone(in.messages[:n]), overtaken: note.Overtaken, bases: in.record.PayloadBases()}
	if admitted, err := ep.memoryLines.admit(in, j, 0); err != nil {
		return err
	} else if !admitted {
		return ep.memoryLines.wait(in, j)
	}
	clear(in.messages[:n]) // or their payloads would stay in memory with the instance
	in.messages = in.messages[n:]
	early := ep.offerEarly(in, j)
	arrived := make([]history.Event, 0, 1+len(j.messages))
	arrived = append(arrived, history.Event{ID: history.NoID, Time: ep.now, Body: history.OrchestratorStarted{}})
	var sent []contract.SentResult
	for _, m := range j.messages {
		if m.sentBy != "" && m.attempt != nil {
			sent = append(sent, contract.SentResult{Index: len(arrived), Attempt: m.attempt.id, Process: m.sentBy})
		}
		if m.HasStart() { // the executor says if the history must keep it
			arrived = append(arrived, m.Event)
		} else if !m.EndsPause() {
			arrived = append(arrived, m.Recorded())
		}
		if in.record.IsReturned(&m.InboxMessage) {
			note.Returned++
		}
	}
	if note.MoreEvents || note.Returned > 0 || note.Overtaken != nil {
		arrived[0].Extra = note.Extra()
	}
	ep.requested++
	j.request = contract.EpisodeRequest{
		Key: ep.instances.key(in), Name: in.record.Name, Version: in.record.Version, LetFail: in.record.LetFail,
		Episodes: in.record.Episodes, Arrived: arrived, Fence: history.Fence{Epoch: ep.epoch, N: ep.requested},
		TooLarge: in.tooLarge, Worker: in.record.Worker, Parked: in.record.IsParked(), Kept: ep.keptOf(in),
		NeedsVersion: partition.NeedsVersion(in.record), NeedsSetup: partition.NeedsSetup(in.record, ep.cfg.formatLevel()),
		FormatLevel: ep.cfg.formatLevel(), Untried: len(arrived) == 1 && ep.activities.notes.unnoted.remove(localAttemptOf(in)),
		Overrun: in.overrun(), Guarded: in.record.IsClaiming(), Origin: originOf(in.record), Updates: in.record.Updates, Reserve: func(bytes int) { ep.reserve(j, bytes) },
		Asked: &j.asked, LostEnd: &j.lostEnd, Early: early, Sent: sent,
	}
	j.request.Origin.Home = in.record.Home // a query has no effects, so it may go elsewhere
	in.tooLarge, in.justPaused = "", false
	ep.offerHistory(in, j)
	ep.launch(in, j)
	return nil
}

func originOf(r *partition.Record) contract.Origin {
	if r.JustContinued() {
		return contract.Origin{Caller: r.Caller, Continued: r.Writer, FollowsEdition: r.FollowsEdition}
	}
	return contract.Origin{Last: r.Writer, Caller: r.Caller, Created: r.Created, Rewound: r.HistoryOf != ""}
}

// launch starts a job. Run does not wait for it, because the code of an orchestrator may never yield.
func (ep *episodes) launch(in *loadedInstance, j *job) {
	j.instance, j.began, j.since, j.bindings = in, ep.now, ep.uptime, ep.parking.bindingsChanges
	in.job, j.counted = j, ep.countRunning(history.WorkOf(in.ref.Hub, j.request.Name, j.request.Version))
	ep.jobs = append(ep.jobs, j)
	if j.line != nil {
		j.line.running++
		j.queue = j.line.queueOf(in)
	} else {
		ep.running++
		j.queue = ep.instances.runnable.queueOf(in.ref.Hub, j.request.Name)
	}
	j.queue.countJobs(1)
	ep.gathering.workers.jobBegan(j)
	ep.spawn(j)
}

// useGoroutines lets jobs run on goroutines. A job for a worker mostly waits. So it gets a goroutine of its own,
// unless it can start without one.
func (ep *episodes) useGoroutines() {
	pool := batch.NewPool(ep.ctx)
	forGo := &batch.Runner{Pool: pool}
	ep.jobClock.begin()
	ep.spawn = func(j *job) {
		execute := func() { ep.execute(j) }
		if j.line == nil && !j.queue.onGoWorkers {
			forGo.Go(execute)
		} else if j.line == nil || !ep.startOnWorker(j) {
			pool.Go(execute)
		}
	}
}

// startOnWorker starts a job without a goroutine, if that is possible.
func (ep *episodes) startOnWorker(j *job) bool {
	return j.entity == nil && ep.cfg.StartEpisode != nil && ep.cfg.StartEpisode(ep.ctx, j.request, func(episode history.Episode, err error) {
		j.episode, j.err = episode, err
		ep.giveBack(j)
	})
}

// execute runs the code that a job is for, and gives the job back to the loop. It must not touch what belongs
// to the loop.
func (ep *episodes) execute(j *job) {
	switch {
	case j.entity != nil:
		ep.entities.runOperations(j)
	case j.queries != nil:
		j.answerQueries(ep)
	default:
		j.episode, j.err = ep.cfg.Executor.Episode(ep.ctx, j.request)
	}
	ep.giveBack(j)
}

func (ep *episodes) giveBack(j *job) {
	j.time.returned.Store(true)
	if !j.staging.Load() && ep.hasLongPayload(j) {
		j.staging.Store(true)
		go func() { // the caller may be one that must not wait
			ep.stage(j)
			ep.giveBack(j)
		}()
		return
	}
	j.cutOff = j.err != nil && (ep.ctx.Err() != nil || lostItsHost(j.err))
	if err := ep.inputs.push(j, internalInputs); err != nil { // the leadership has ended
		j.fail()
	}
}

// handle takes the result of a job.
func (j *job) handle(l *loop) error {
	defer j.release()
	defer l.episodes.dropStaged(j)
	l.episodes.ended(j)
	l.episodes.noteLost(j)
	in := j.instance
	if in.job != j { // the instance went on without it; see endByServer
		l.stats.LateEpisodes++
		l.episodes.forgetDropped(j)
		l.cfg.Executor.Forget(j.request.Key)
		for _, q := range j.unanswered {
			q.refuse(api.ErrOverloaded)
		}
		return nil
	}
	in.job = nil
	if j.queries != nil {
		return l.episodes.finishQueries(in, j)
	}
	l.instances.checkIdle(in)
	if j.entity != nil {
		return l.entities.finishRun(in, j)
	}
	if len(in.queries) > 0 {
		defer l.instances.queue(in)
	}
	if j.request.OnlyCheck {
		return placeChecks{&l.episodes}.finishCheck(in, j)
	}
	if len(j.messages) == 0 && in.extraTurn {
		l.revivals.repeatIfUnanswered(in, j)
		return l.episodes.finishExtra(in, j)
	}
	if err := l.episodes.finish(in, j); err != nil {
		return err
	}
	return l.episodes.remindOfSuspension(in)
}

func (j *job) fail() { j.release() }

func (j *job) release() {
	if j.claim.end(); j.returned != nil {
		j.reportReturn()
	}
}

// ended makes room for another job.
func (ep *episodes) ended(j *job) {
	j.done = true
	ep.countEnded(j.counted)
	j.queue.countJobs(-1)
	if j.slow {
		ep.readers.slowRuns.Delete(api.InstanceRef{Hub: j.request.Key.Hub, ID: j.request.Key.Instance})
	}
	if j.awaited && !j.slow {
		ep.gathering.workers.jobEnded(ep.uptime)
	}
	if j.line != nil {
		ep.workerLines.ended(j)
		return
	}
	ep.running--
	if j.err == nil && j.queries == nil {
		j.queue.outputs.note(j)
		ep.tempo.EpisodeEnded(ep.uptime - j.since)
	}
	ep.noteHost(j)
	ep.settleEarly(j)
	if j.slow {
		ep.slow = slices.DeleteFunc(ep.slow, func(other *job) bool { return other == j })
		ep.yielded(j)
	}
}

// finish records an episode. If that is not possible, its messages wait again.
func (ep *episodes) finish(in *loadedInstance, j *job) error {
	if j.err == nil {
		var err error
		if j.err, err = ep.whyInvalid(in, j); err != nil {
			return err
		}
	}
	if j.err != nil {
		ep.noteReleaseOfJob(j)
	}
	full, isFull := errors.AsType[streamFullError](j.err)
	switch unsent, ok := errors.AsType[unsentError](j.err); {
	case ok:
		return ep.record(in, j, unsent.TooLarge())
	case isFull:
		j.episode = full.episode()
		ep.cfg.Executor.Forget(j.request.Key)
	case j.err == nil && j.missesOverrun():
		in.messages, in.tooLarge = append(j.messages, in.messages...), j.request.TooLarge
		ep.cfg.Executor.Forget(j.request.Key)
		ep.instances.requestTurn(in)
		return nil
	case errors.Is(j.err, errFlooded) && in.record.CleansUpIn(j.episode.Decided) && j.request.TooLarge == "":
		in.newOverrun = cmp.Or(in.overrun(), failedFlooding(j.err).Completion().Failure)
		return ep.record(in, j, errFlooded.Error()) // the signal must not be sent
	case errors.Is(j.err, errFlooded):
		j.episode = failedFlooding(j.err)
		ep.cfg.Executor.Forget(j.request.Key)
	case j.err != nil:
		in.messages = append(j.messages, in.messages...)
		ep.cfg.Executor.Forget(j.request.Key)
		if j.stillUntried() {
			if err := ep.activities.notes.planUntried(in, slotWait); err != nil {
				return err
			}
		}
		return ep.handleFailure(in, j)
	}
	if ended, err := ep.endInSetup(in, j); ended || err != nil {
		return err
	}
	shortenRefusals(j.episode.Unrecorded)
	return ep.record(in, j, whyTooLarge(in.addr, in.record, j.episode, ep.cfg.payloadLimit()))
}

// unsentError says that an episode in another process has decided too much to be sent, or recorded.
type unsentError interface {
	error
	TooLarge() string
}

// whyInvalid says why an episode cannot be recorded. err means that this is not known.
func (ep *episodes) whyInvalid(in *loadedInstance, j *job) (why, err error) {
	if why := partition.Validate(in.record, j.episode); why != nil {
		return why, nil
	}
	if !validUnrecorded(j) {
		return fmt.Errorf("%w: the episode leaves out messages that are not updates", partition.ErrUnsupported), nil
	}
	if !j.fitsSetup(in.record) {
		return fmt.Errorf("%w: the episode runs outside of the queue that it declares", partition.ErrUnsupported), nil
	}
	err = partition.ValidateSections(&ep.state, in.addr, in.record, inboxMessages(j.messages), j.episode)
	switch {
	case errors.Is(err, partition.ErrUnsupported):
		return err, nil
	case err != nil:
		return nil, err
	}
	why, err = ep.whyNotPublished(in, j.episode.Published)
	if full, ok := errors.AsType[streamFullError](why); ok && in.record.CleansUpIn(j.episode.Decided) {
		in.newOverrun, j.episode.Published = full.failure(), nil
	} else if why != nil || err != nil {
		return why, err
	}
	return ep.backpressure.check(in, j.episode.Decided), nil
}

// handleFailure parks an instance whose episode or operations did not run, or runs them again
// later if the reason may pass.
func (ep *episodes) handleFailure(in *loadedInstance, j *job) error {
	var unfit *history.NondeterminismError
	var full *noRoomError
	var tooMany interface{ MaxMessages() int }
	_, lacksMemory := j.claim.lacks()
	switch parked := in.record.Parked; {
	case lacksMemory:
		in.tooLarge = j.request.TooLarge
		return ep.memoryLines.wait(in, j)
	case errors.As(j.err, &tooMany):
		in.maxMessages = tooMany.MaxMessages()
		ep.instances.continueWithRest(in)
		return nil
	case errors.Is(j.err, contract.ErrNoMemory):
		return ep.memoryLines.park(in, j.err)
	case errors.Is(j.err, contract.ErrWithheld) && (parked.Cause == partition.Unbound || slices.Contains(codeCauses, parked.Cause)):
		return ep.parking.parkAfter(j, parked.WithCode()) // preflight must see that it was parked before
	case errors.Is(j.err, contract.ErrEndsProcess):
		return ep.parking.hold(j)
	case errors.Is(j.err, contract.ErrSuspect):
		in.suspect.turns = suspectTurns
		return ep.instances.retryLater(in)
	case errors.Is(j.err, contract.ErrWorkersFull):
		return ep.workerLines.putBack(in)
	case errors.Is(j.err, contract.ErrNoLocal):
		return ep.parking.parkAbandoned(j)
	case contract.ReasonOf(j.err).Code == reason.NeedsUpgrade:
		return ep.parking.parkUntilRoom(in, &noRoomError{partition.BelowLevel, j.err.Error()})
	case errors.Is(j.err, contract.ErrUnbound):
		if errors.Is(j.err, contract.ErrOtherRelease) {
			ep.parking.resumed(in) // it says nothing about the others
		}
		return ep.parking.parkAfter(j, parkedBy(in, partition.Unbound, j.err))
	case errors.As(j.err, &unfit):
		p := parkedBy(in, partition.Nondeterministic, unfit)
		p.Recorded, p.Decided, p.Site = reason.BriefStep(unfit.Recorded), reason.BriefStep(unfit.Decided), unfit.Site
		if unfit.OtherOrder {
			p.Why = reason.OtherOrder.With()
		} else if unfit.Panic != "" {
			p.Why = reason.PanickedInReplay.With()
		}
		return ep.parking.parkAfter(j, p)
	case errors.Is(j.err, partition.ErrUnsupported):
		return ep.parking.parkAfter(j, parkedBy(in, partition.Unrecordable, j.err))
	case errors.As(j.err, &full):
		return ep.parking.parkUntilRoom(in, full)
	case errors.Is(j.err, contract.ErrCutOff): // the worker has logged it
		return ep.instances.retryAfter(in, restAfterCut)
	}
	ep.logger.Warn("episode failed and will run again", "instance", in.addr.String(), "error", j.err)
	return ep.instances.retryLater(in)
}

// record records a valid episode, unless reason says why it is too large. Then it runs again with fewer
// messages. If there was only one, the code gets the reason as a panic. If even that episode is
// too large, the instance fails.
func (ep *episodes) record(in *loadedInstance, j *job, reason string) error {
	if taken := len(j.request.Arrived) - 1; reason != "" && taken > 1 {
		in.messages = append(j.messages, in.messages...)
		ep.cfg.Executor.Forget(j.request.Key)
		ep.retryWithHalf(in, taken)
		return nil
	}
	if reason != "" && j.request.TooLarge == "" {
		in.messages = append(j.messages, in.messages...)
		ep.cfg.Executor.Forget(j.request.Key)
		in.tooLarge, in.maxMessages = reason, 1
		ep.instances.requestTurn(in)
		return nil
	}
	if reason != "" {
		ep.noteReleaseOfJob(j)
		j.episode = failedTooLarge(reason)
		ep.cfg.Executor.Forget(j.request.Key)
	}
	if dropped, err := ep.parkAtImpasse(in, j); dropped || err != nil {
		return err
	}
	ep.parking.trials.continued(in)
	ep.parking.resumed(in)
	nothing, err := ep.answerRefusedUpdates(in, j)
	if err != nil {
		return err
	}
	if !nothing {
		passed, err := ep.forNextRun(in, j)
		if err != nil {
			return err
		}
		before := ep.state.open.size()
		if err := ep.recordTurn(in, partition.Turn{Began: j.began, Episode: j.episode, NotesQuiet: j.lostEnd, Overtaken: j.overtaken, Sketches: j.sketches}, j.messages); err != nil {
			return err
		}
		ep.forgetOldOutcomes(in, j)
		if err := ep.delivery.passToNextRun(in, passed); err != nil {
			return err
		}
		if len(passed) > 0 { // if they make the entry too large, no neighbour is blamed
			ep.state.open.noteTurn(in.ref, ep.state.open.size()-before)
		}
	} else if in.record.IsClaiming() {
		if err := ep.ensureTurn(in); err != nil {
			return err
		}
	}
	defer ep.instances.continueWithRest(in)
	return ep.freeIfIdle(in)
}
