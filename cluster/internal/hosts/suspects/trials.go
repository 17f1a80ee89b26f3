package suspects

import (
	"context"
	"math"
	"slices"
	"time"

	"github.com/reprise-run/reprise/cluster/internal/member/rpc"
	"github.com/reprise-run/reprise/internal/chans"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/internal/peer"
	"github.com/reprise-run/reprise/internal/suspicion"
)

// A trial is the beginning of a suspect's run. It lasts until the function returns, or has run for clearly longer
// than it had at its last loss. Then the suspect goes on like any attempt, and the next one gets its place.

// methodPlace asks for the place of one trial.
var methodPlace = rpc.Declare[placeRequest, bool]("suspects/place", rpc.Msgpack)

const (
	// groupFactor is by how much a group shrinks with each level: 64 suspects, 8, one.
	groupFactor = 8
	// doubleAfter is the time of trials without a death after which the groups double. So any number of
	// innocent suspects with long trials gets through soon.
	doubleAfter = 2 * time.Minute
	// A trial lasts half as long again as the last run, and trialMargin. It keeps its place for at most longestTrial.
	trialMargin  = 2 * time.Second
	longestTrial = 2 * time.Minute
	// A try is the trial of something that is held. It keeps other tries waiting until it is over, for at most
	// longestTry. A slow culprit outlasts its place, so innocent suspects die with it, and are held for the same
	// pauses. If they were tried together again, none would ever pass.
	longestTry = time.Hour
	// aftermath is how long a place stays taken after its trial. The leader must record the outcome before the next
	// suspect ends the process.
	aftermath = 500 * time.Millisecond

	// trialCheckPause is how often a node looks whether a trial is over.
	trialCheckPause = 250 * time.Millisecond

	// settleTime is how long no trial begins after a death. Meanwhile leaders are elected and count the losses.
	settleTime = 3 * time.Second
	// closeTime is how long a node is closed before its first trial, so that attempts on their way can arrive.
	// It stays closed for closedFor after the last sign of a trial.
	closeTime = 500 * time.Millisecond
	closedFor = 3 * time.Second
	// longestDrain is how long trials wait for attempts that run at most once.
	longestDrain = 10 * time.Minute

	// A request waits for askTimeout, and checks every askPause. A place waits for its attempt for placeTimeout.
	askTimeout   = 5 * time.Second
	askPause     = 25 * time.Millisecond
	placeTimeout = 3 * time.Second
)

// placeRequest asks for a place. For an attempt it has the fields of a [suspicion.Attempt].
type placeRequest struct {
	Name       activityName
	Partition  uint32
	Level, Own int
	Ran        time.Duration
	AtMostOnce bool

	// A turn has only a scope in Name, and asks only its own node. drain is how long it waits for attempts.
	turn  subject
	drain time.Duration
}

func (r *placeRequest) isTurn() bool { return r.turn.Kind != activityKind }

// rank orders the requests that wait: turns first, because they are short, and then the highest level. Attempts that
// run at most once go last. Such an attempt runs on after its trial, and all other suspects would wait for it, for up
// to longestDrain.
func (r *placeRequest) rank() int {
	switch {
	case r.isTurn():
		return math.MaxInt
	case r.AtMostOnce:
		return 0
	}
	return r.Level
}

// ground has the trials of a scope on this node. The warden's mu guards it.
type ground struct {
	places  []*place
	waiting []*placeRequest // the highest rank first, and then the oldest
	fragile int             // running attempts that run at most once, and are not on trial
	tries   int             // running tries of attempts

	settled     time.Time // no trial begins before
	closedSince time.Time
	tryingSince time.Time // the first trial since it was closed, or since a death; zero: none
	told        time.Time // when the others last heard that it is closed
}

// place is room for one trial.
type place struct {
	placeRequest
	try     bool // see longestTry
	used    bool // its work has begun
	granted time.Time
	expires time.Time // zero while the trial of an attempt runs
}

// weight returns how much of a ground a trial of some level takes.
func weight(level int) int {
	w := 1
	for range min(level, suspicion.Alone) - suspicion.Suspect {
		w *= groupFactor
	}
	return w
}

// ground returns the ground of a scope. Call with mu held.
func (w *Warden) ground(s scope) *ground {
	if w.grounds[s] == nil {
		w.grounds[s] = &ground{}
	}
	return w.grounds[s]
}

// close keeps this node for the trials of a scope until closedFor after a time. Call with mu held.
func (w *Warden) close(s scope, busyUntil time.Time) {
	if s == otherHosts {
		return
	}
	g, closed, now := w.ground(s), w.nodes[w.cfg.Self].closed, time.Now()
	if !now.Before(closed[s]) {
		g.closedSince, g.tryingSince = now, time.Time{}
	}
	if until := busyUntil.Add(closedFor); until.After(closed[s]) {
		closed[s] = until
	}
	w.anyClosed.Store(true)
	if now.Sub(g.told) >= closedFor/3 {
		g.told = now
		w.tellNews()
	}
}

func (w *Warden) handlePlace(ctx context.Context, _ peer.NodeID, req placeRequest) (granted bool, _ error) {
	return w.awaitPlace(ctx, &req, askTimeout) != nil, nil
}

// awaitPlace waits for some time until it can keep a place for a trial. It returns nil if it cannot.
func (w *Warden) awaitPlace(ctx context.Context, req *placeRequest, timeout time.Duration) *place {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	w.mu.Lock()
	defer w.mu.Unlock()
	g := w.ground(req.Name.Scope)
	i := 0
	for i < len(g.waiting) && g.waiting[i].rank() >= req.rank() {
		i++
	}
	if req.turn.Kind == turnKind && i >= maxWaitingTurns {
		return nil
	}
	g.waiting = slices.Insert(g.waiting, i, req)
	defer func() { g.waiting = slices.DeleteFunc(g.waiting, func(r *placeRequest) bool { return r == req }) }()
	for ctx.Err() == nil && (req.isTurn() || !w.stopping && w.stillWanted(req)) {
		now, try := time.Now(), !req.isTurn() && w.isTry(req.Name, req.Level)
		if g.dropExpired(now); try && g.hasTry() {
			break // that may take long, so it must not keep the node closed, or others behind it
		}
		if w.close(req.Name.Scope, now); g.waiting[0] == req && g.hasRoom(req, now) {
			if g.tryingSince.IsZero() && !req.isTurn() {
				g.tryingSince = now
			}
			p := &place{placeRequest: *req, try: try, granted: now, expires: now.Add(placeTimeout)}
			g.places = append(g.places, p)
			return p
		}
		w.mu.Unlock()
		chans.Sleep(ctx, askPause)
		w.mu.Lock()
	}
	return nil
}

// stillWanted reports whether nothing has happened to the name since a request was made.
func (w *Warden) stillWanted(req *placeRequest) bool {
	r, program := w.table.get(req.Name.subject()), w.cfg.Program
	if req.Name.Scope != "" {
		program = w.workerProgram(req.Name)
	}
	return !r.pauses(program, time.Now()) && max(req.Own, r.Level) >= suspicion.Suspect && r.Level <= req.Level
}

func (w *Warden) isTry(n activityName, level int) bool {
	return level >= suspicion.Held || w.table.get(n.subject()).isHeld()
}

func (g *ground) hasTry() bool {
	return g.tries > 0 || slices.ContainsFunc(g.places, func(p *place) bool { return p.try && !p.used })
}

func (g *ground) dropExpired(now time.Time) {
	g.places = slices.DeleteFunc(g.places, func(p *place) bool { return !p.expires.IsZero() && now.After(p.expires) })
}

// hasRoom reports whether a trial may begin.
func (g *ground) hasRoom(req *placeRequest, now time.Time) bool {
	switch closed := now.Sub(g.closedSince); {
	case closed < closeTime:
		return false
	case req.isTurn():
		return g.hasRoomForTurn(req, now)
	case now.Before(g.settled), g.fragile > 0 && closed < longestDrain, slices.ContainsFunc(g.places, (*place).isTurn):
		return false
	}
	room := weight(suspicion.Alone)
	if !g.tryingSince.IsZero() {
		room <<= min(now.Sub(g.tryingSince)/doubleAfter, 16)
	}
	for _, p := range g.places {
		room -= weight(p.Level)
	}
	return room >= weight(req.Level)
}

// watched is an attempt on this node that is on trial, or runs at most once. The warden's mu guards it.
type watched struct {
	ground *ground
	place  *place // nil: it has none, or its trial is over
	// It counts in the fields of its ground that have these names.
	fragile, try bool
	ended        chan struct{}
}

// WatchAttempt notes that an attempt begins on this node or its workers. It returns what to call at its end; nil if
// that is of no interest.
func (w *Warden) WatchAttempt(task *contract.ActivityTask) func(_ contract.ActivityResult, returned <-chan struct{}) {
	if task.Suspicion == 0 && !atMostOnce(task.Options) {
		return nil
	}
	n := activityName{Activity: task.Name}
	if task.ForWorker {
		n.Scope = task.Attempt.Hub
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	a := &watched{ground: w.ground(n.Scope), ended: make(chan struct{})}
	if task.Suspicion == 0 {
		a.fragile = true
		a.ground.fragile++
	} else {
		w.beginTrial(a, n, task)
	}
	return func(result contract.ActivityResult, returned <-chan struct{}) {
		w.mu.Lock()
		defer w.mu.Unlock()
		if result.WorkerDied {
			a.ground.settled, a.ground.tryingSince = time.Now().Add(settleTime), time.Time{}
		}
		if returned != nil && a.place != nil { // its function runs on, until the end of the trial or longer
			a.setFragile(false)
			w.cfg.Tasks.Go(func() { w.endWhenReturned(a, returned) })
			return
		}
		a.end()
	}
}

func (w *Warden) endWhenReturned(a *watched, returned <-chan struct{}) {
	select {
	case <-returned:
	case <-w.cfg.Ctx.Done():
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	a.end()
}

func (a *watched) end() {
	a.leavePlace()
	a.endTry()
	a.setFragile(false)
	close(a.ended)
}

func (a *watched) endTry() {
	if a.try {
		a.try = false
		a.ground.tries--
	}
}

func (a *watched) leavePlace() {
	if a.place != nil {
		a.place.expires, a.place = time.Now().Add(aftermath), nil
	}
}

func (a *watched) setFragile(fragile bool) {
	if a.fragile {
		a.ground.fragile--
	}
	if a.fragile = fragile; fragile {
		a.ground.fragile++
	}
}

// beginTrial gives an attempt its place. If that has expired, it gets a new one: it is recorded as running. Call with
// mu held.
func (w *Warden) beginTrial(a *watched, n activityName, task *contract.ActivityTask) {
	g := a.ground
	i := slices.IndexFunc(g.places, func(p *place) bool {
		return !p.used && p.Name == n && p.Partition == task.Attempt.Partition && p.Level == task.Suspicion
	})
	if i < 0 {
		i, g.places = len(g.places), append(g.places, &place{placeRequest: placeRequest{Name: n, Level: task.Suspicion}})
	}
	a.place = g.places[i]
	a.place.used, a.place.expires = true, time.Time{}
	w.close(n.Scope, time.Now())
	if task.Suspicion >= suspicion.Alone {
		w.cfg.Log.Warn("began the trial of an activity that may end the process", "activity", task.Name,
			"taskhub", string(task.Attempt.Hub), "instance", string(task.Attempt.Instance), "task", task.Attempt.TaskID)
	}
	t := trial{a, task.Attempt, n, task.Suspicion, atMostOnce(task.Options), max(a.place.Ran, w.table.get(n.subject()).Ran)*3/2 + trialMargin, longestTrial}
	if a.try = w.isTry(n, task.Suspicion); a.try {
		g.tries++
		t.longest = longestTry
	}
	w.cfg.Tasks.Go(func() { w.runTrial(t) })
}

// trial is a suspect that runs.
type trial struct {
	*watched
	id         contract.AttemptID
	name       activityName
	level      int
	atMostOnce bool
	// It passes after lasts. Others of its name wait for that, but only for longest.
	lasts, longest time.Duration
}

// runTrial keeps the node closed during a trial, and tells the others if the attempt outlives it.
func (w *Warden) runTrial(t trial) {
	began := time.Now()
	// A worker that has died keeps its attempts for a grace.
	outlives := func(d time.Duration) bool {
		return time.Since(began) >= d && (t.name.Scope == "" || w.cfg.OnWorker(t.id))
	}
	for awaited := true; ; {
		select {
		case <-t.ended:
			return
		case <-w.cfg.Ctx.Done():
			return
		case <-time.After(trialCheckPause):
		}
		passed := outlives(t.lasts)
		leaves, over := passed || outlives(longestTrial), awaited && (passed || outlives(t.longest))
		single := len(w.cfg.Nodes()) == 1 // then attempts that run at most once cannot go elsewhere
		w.mu.Lock()
		if leaves && t.place != nil {
			t.leavePlace()
			t.setFragile(t.atMostOnce)
		}
		if over {
			t.endTry()
		} else if awaited && !(leaves && single) {
			w.close(t.name.Scope, time.Now())
		}
		if passed {
			w.passed = append(w.passed, t.id)
		}
		w.mu.Unlock()
		if over {
			awaited = false
			w.clearName(t.name.subject(), t.level >= suspicion.Alone)
		}
		if passed {
			w.tellNews()
			return
		}
	}
}
