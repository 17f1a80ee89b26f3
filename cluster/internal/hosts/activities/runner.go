package activities

import (
	"cmp"
	"context"
	"sync"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/cluster/internal/hosts/gateway"
	"github.com/reprise-run/reprise/cluster/internal/hosts/slots"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/internal/peer"
	"github.com/reprise-run/reprise/internal/streambuf"
)

// Runner runs attempts of activities on this node, for the leaders of all nodes. It keeps a
// result until a leader says that it is recorded or not wanted. It is safe for concurrent use.
type Runner struct {
	cfg        Config
	dispatcher *Dispatcher      // the other side on this node
	stopBegan  chan struct{}    // closed when a planned stop begins
	ctx        context.Context  // of all attempts
	buffers    *streambuf.Table // what they write to streams
	lastRuns   lastRuns

	mu           sync.Mutex // guards all below
	attempts     map[contract.AttemptID]*attempt
	runningOn    map[*attempt]bool // those that have ended, and whose functions have not
	running      int               // without those of workers
	slots        slots.Table       // who has the slots of those
	memory       attemptMemory
	crowdedOut   map[crowdedOut]int // with the bytes that the refused attempt needs; see crowding.go
	lines        nodeLines
	sendingBytes int // of the large results that are on their way to other nodes
	lent         lentAttempts
	partitions   map[uint32]*workPartition
	refused      refusedNodes                    // nodes that were refused, to be told when there is room
	stale        uint64                          // attempts refused because their epoch was over
	stopping     bool                            // takes no new work
	drained      bool                            // likewise, until that is undone
	stopped      bool                            // sends nothing any more
	beating      map[contract.AttemptID]*attempt // those with a heartbeat that the leader does not know yet
	beats        chan struct{}                   // capacity 1: there is a new one
	allowances   map[string]*allowance           // by activity or task hub, see limits.go
	moreShares   chan struct{}                   // capacity 1: a share is smaller than it may be
}

// attempt is an attempt that runs, or whose result waits to be recorded.
type attempt struct {
	task   contract.ActivityTask // without its input and its progress
	began  time.Time
	cancel context.CancelCauseFunc
	giveUp context.CancelCauseFunc  // nil unless it was asked to end
	result *contract.ActivityResult // nil while it runs
	limits [2]*allowance            // in which it counts: of its activity, and of its task hub
	heart  heart
	slot   slots.Slot // not set for an attempt of a worker
	charge charge
	// lease takes the place of cancel if a Go worker has the attempt. watched is from [Config].WatchAttempt.
	lease   *gateway.Lease
	watched func(contract.ActivityResult, <-chan struct{})
	claimed time.Time // zero: a leader has sent it; see claims.go
}

// workPartition is what the runner knows of a partition.
type workPartition struct {
	epoch   uint64        // the highest seen: work of a lower one is refused
	owner   peer.NodeID   // the node that leads in that epoch, which gets the results
	waiting []*attempt    // results to send
	large   []*attempt    // likewise, those above smallBytes
	sending int           // messages under way
	taking  bool          // a goroutine is about to take results for a message
	resend  bool          // a pause before sending again is under way
	telling bool          // heartbeats are under way
	once    history.Fence // the newest attempt that began and may run at most once
}

// verdict is a runner's answer to the request to run an attempt.
type verdict uint8

const (
	verdictTaken    verdict = 1
	verdictFull     verdict = 2
	verdictStale    verdict = 3 // of an epoch that is over
	verdictUnbound  verdict = 4
	verdictSpent    verdict = 5 // it may run at most once, and may have run already
	verdictLimited  verdict = 6 // the activity's limits allow no more attempts now
	verdictHubFull  verdict = 7 // the limit of the task hub allows no more attempts now
	verdictNoWorker verdict = 8 // no worker of the node takes it now

	// The next two are sent as verdictLimited; see [runAnswer].Crowded.
	verdictNoSlot   verdict = 20 // the free slots are kept for other activities
	verdictNoMemory verdict = 21
)

// heldFactor bounds the results that wait to be recorded, as a multiple of the
// attempts that may run.
const heldFactor = 4

func newRunner(cfg Config) *Runner {
	stopBegan, buffers := make(chan struct{}), streambuf.New()
	ctx := streambuf.NewContext(reprise.ContextWithStopping(cfg.Ctx, stopBegan), buffers)
	return &Runner{
		cfg: cfg, stopBegan: stopBegan, ctx: ctx, buffers: buffers, attempts: make(map[contract.AttemptID]*attempt),
		partitions: make(map[uint32]*workPartition),
		beating:    make(map[contract.AttemptID]*attempt), beats: make(chan struct{}, 1),
		allowances: make(map[string]*allowance), moreShares: make(chan struct{}, 1),
		lent:   lentAttempts{byUser: make(map[slots.User]int), claimedBytes: make(map[history.TaskHub]int)},
		memory: newAttemptMemory(cfg.Memory.Attempts), crowdedOut: make(map[crowdedOut]int), lines: make(nodeLines),
		runningOn: make(map[*attempt]bool),
	}
}

// take begins to run attempts for a leader on node from.
func (w *Runner) take(from peer.NodeID, tasks []contract.ActivityTask) []verdict {
	verdicts := make([]verdict, len(tasks))
	w.mu.Lock()
	defer w.mu.Unlock()
	for i, task := range tasks {
		switch verdicts[i] = w.takeOne(from, task); verdicts[i] {
		case verdictTaken:
			w.lines.taken(from, userOf(&task))
		case verdictStale, verdictUnbound, verdictSpent: // room would not help
		default:
			w.lines.refused(from, userOf(&task), time.Now())
		}
	}
	return verdicts
}

func (w *Runner) takeOne(from peer.NodeID, task contract.ActivityTask) verdict {
	p := w.see(task.Attempt.Partition, task.Attempt.Fence.Epoch, from)
	task.AsCalled = w.cfg.FormatLevel != nil && w.cfg.FormatLevel() < history.PromisesLevel
	function := task.Name
	if !task.ForWorker && !w.cfg.Code.Binds(function) {
		function = reprise.OtherActivities
	}
	switch {
	case p.epoch > task.Attempt.Fence.Epoch:
		w.stale++
		return verdictStale
	case w.attempts[task.Attempt] != nil:
		return verdictTaken // the request came twice
	case !p.unspent(task, w.cfg.Process):
		return verdictSpent
	case task.ForGoWorker:
		return w.lendInGo(from, p, task)
	case task.ForWorker:
		return w.lend(from, p, task)
	case !w.cfg.Code.Binds(function):
		return verdictUnbound
	case w.refusesAll() || w.running >= w.cfg.Capacity+w.cfg.spare(task.Name) ||
		len(w.attempts)-w.lent.running-w.lent.ended >= heldFactor*w.cfg.Capacity+w.cfg.spare(task.Name):
		w.refused.add(from)
		return verdictFull
	}
	if refusal := w.crowds(from, &task); refusal != 0 {
		return refusal
	}
	limits, refusal := w.admit(function, &task, from)
	if refusal != 0 {
		return refusal
	}
	w.running++
	ctx, cancel := context.WithCancelCause(w.ctx)
	a := &attempt{task: task, cancel: cancel, limits: limits, slot: w.slots.Take(userOf(&task), w.cfg.Capacity)}
	w.begin(p, a)
	w.cfg.Code.Start(ctx, task, func(progress history.Payload) { w.beat(a, progress) },
		func(result contract.ActivityResult, returned <-chan struct{}) {
			cancel(nil)
			w.giveBack(&result)
			w.finish(a, result, returned)
		})
	return verdictTaken
}

// begin adds an attempt. The caller starts it, and calls finish at its end. Call with mu held.
func (w *Runner) begin(p *workPartition, a *attempt) {
	a.began = time.Now()
	if w.cfg.WatchAttempt != nil {
		a.watched = w.cfg.WatchAttempt(&a.task)
	}
	w.memory.begin(&a.charge, &a.task)
	a.task.Input, a.task.Progress = nil, nil
	w.attempts[a.task.Attempt] = a
	p.spend(a.task)
	w.cfg.Tasks.Add(1)
}

// finish takes the outcome of an attempt, as [Code].Start reports it.
func (w *Runner) finish(a *attempt, result contract.ActivityResult, returned <-chan struct{}) {
	defer w.cfg.Tasks.Done()
	if !result.Lost && w.cfg.Ctx.Err() == nil && w.cfg.Measure != nil { // the end of the node may have cut it short
		w.cfg.Measure(a.task.Attempt.Hub, a.task.Name, result)
	}
	w.ended(a, result, returned)
	if returned != nil {
		w.awaitReturn(a, returned)
	}
}

// StaleWork returns how many attempts were refused because their epoch was over.
func (w *Runner) StaleWork() uint64 {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.stale
}

// Held returns how many results wait to be recorded.
func (w *Runner) Held() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return max(len(w.attempts)-w.running-w.lent.running, 0)
}

// see notes an epoch of a partition and the node that leads in it. Call with mu held.
func (w *Runner) see(partition uint32, epoch uint64, from peer.NodeID) *workPartition {
	p := w.partitions[partition]
	if p == nil {
		p = &workPartition{}
		w.partitions[partition] = p
	}
	if epoch > p.epoch {
		p.epoch, p.owner = epoch, from
	}
	return p
}

// ended takes the result of an attempt. returned is not nil if its function still runs.
func (w *Runner) ended(a *attempt, result contract.ActivityResult, returned <-chan struct{}) {
	overdue := returned != nil
	w.mu.Lock()
	if a.watched != nil {
		a.watched(result, returned)
	}
	if a.giveUp != nil {
		a.giveUp(nil)
	}
	if a.task.ForWorker {
		w.lent.running--
		w.lent.ended++
		if !a.claimed.IsZero() {
			w.lent.endedClaims++
		}
		slots.Add(w.lent.byUser, userOf(&a.task), -1)
	} else {
		w.running--
		w.slots.Give(a.slot)
	}
	w.memory.ended(&a.charge, resultBytes(&result), overdue)
	if overdue {
		w.runningOn[a] = true
	}
	for _, g := range a.limits {
		if overdue {
			g.overdue++
		} else {
			g.count(&a.task, -1)
		}
	}
	if result.Unclaimed && !result.WorkerDied {
		a.giveSharesUp()
	}
	if w.stopped {
		w.mu.Unlock()
		return // the end of the node cut it short: it runs again elsewhere
	}
	if result.Attempt = a.task.Attempt; a.lease == nil { // otherwise it names the worker
		result.Node = string(w.cfg.Self)
	}
	if !a.task.ForWorker {
		result.Release = w.cfg.Release
	}
	a.result = &result
	if w.beating[a.task.Attempt] == a {
		delete(w.beating, a.task.Attempt)
	}
	p := w.partitions[a.task.Attempt.Partition]
	p.add(a)
	full, crowded := len(w.refused) > 0, len(w.crowdedOut) > 0
	w.mu.Unlock()
	w.deliver(a.task.Attempt.Partition)
	if full {
		w.refused.tell(w, "")
	}
	w.tellLimited(a.limits[:]...)
	if crowded {
		w.tellCrowdedOut()
	}
}

// forget drops an attempt whose result a leader has answered. Call with mu held.
func (w *Runner) forget(a *attempt) {
	if w.attempts[a.task.Attempt] == a { // otherwise a claim has replaced it
		delete(w.attempts, a.task.Attempt)
	}
	w.memory.set(&a.charge, a.charge.input, 0)
	if a.task.ForWorker {
		w.lent.ended--
	}
	if !a.claimed.IsZero() {
		w.lent.endedClaims--
		slots.Add(w.lent.claimedBytes, a.task.Attempt.Hub, -claimBytes(&a.task))
	}
}

// notWanted is the reason for a cancellation if none was given.
const notWanted = "the result of this attempt is not wanted any more"

// cancelAttempt cancels the context of a running attempt whose result is not wanted. The cause
// of the context says why.
func (w *Runner) cancelAttempt(id contract.AttemptID, reason string) {
	w.mu.Lock()
	a := w.attempts[id]
	if a != nil && a.giveUp != nil {
		a.giveUp(nil)
	}
	w.mu.Unlock()
	switch reason = cmp.Or(reason, notWanted); {
	case a == nil:
	case a.lease != nil:
		a.lease.Cancel(reason)
	default:
		a.cancel(&reprise.CanceledError{Reason: reason})
	}
}

// survey returns the attempts of lower epochs of a partition that run here, or whose results
// are here. From now on the runner refuses work of lower epochs, and sends results to the node
// that asks. ok is false if the runner has seen a higher epoch.
func (w *Runner) survey(from peer.NodeID, partition uint32, epoch uint64) (ids []contract.AttemptID, ok bool) {
	w.mu.Lock()
	p := w.see(partition, epoch, from)
	if p.epoch != epoch {
		w.mu.Unlock()
		return nil, false
	}
	for id := range w.attempts {
		if id.Partition == partition && id.Fence.Epoch < epoch {
			ids = append(ids, id)
		}
	}
	w.mu.Unlock()
	w.deliver(partition)
	return ids, true
}

// missing returns the attempts that are not here. An unclaimed one is among them: the dispatcher may have got its
// result before it knew the attempt, and then no other follows.
func (w *Runner) missing(ids []contract.AttemptID) (gone []contract.AttemptID) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, id := range ids {
		if a := w.attempts[id]; a == nil || a.result != nil && a.result.Unclaimed {
			gone = append(gone, id)
		}
	}
	return gone
}

// Load returns how many attempts run.
func (w *Runner) Load() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.running
}

// othersLoad returns how many attempts run here for leaders on other nodes than the given one.
func (w *Runner) othersLoad(node peer.NodeID) int {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.running == 0 { // however many attempts workers have
		return 0
	}
	count := 0
	for id, a := range w.attempts {
		if a.result == nil && !a.task.ForWorker && w.partitions[id.Partition].owner != node {
			count++
		}
	}
	return count
}
