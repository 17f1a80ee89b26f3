package suspects

import (
	"context"
	"errors"
	"strings"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/internal/peer"
)

// Host is the process that runs a turn. At most one field is set; the zero value is this process.
type Host struct {
	Node peer.NodeID
	// GoWorker has died if the error of a call has a method WorkerDied.
	GoWorker *history.Worker
	// SDK stands for any worker of the Durable Task protocol. The caller reports deaths with [TurnWarden.WorkerDied].
	SDK bool
}

// The programs of workers. Those of the Durable Task protocol do not say what release they are.
const (
	sdkWorkers = "workers"
	goWorkers  = sdkWorkers + "/" // [history.GoWorker].Code follows
)

func (s subject) onWorkers() bool {
	return s.Program == sdkWorkers || strings.HasPrefix(s.Program, goWorkers)
}

func (t *TurnWarden) programOf(h Host) string {
	switch {
	case h.SDK:
		return sdkWorkers
	case h.GoWorker != nil:
		return goWorkers + h.GoWorker.Go.Code
	case h.Node != "":
		return t.cfg.CodeOf(h.Node)
	}
	return t.cfg.Code
}

// Run identifies a turn.
type Run struct {
	subject
	Execution history.ExecutionID `json:",omitempty"`
	Operation string              `json:",omitempty"` // the first one of an entity
}

func runOf(key contract.ExecutionKey, name, version string) Run {
	return Run{subject: subject{Kind: turnKind, Name: name, Version: version, Hub: key.Hub, Instance: key.Instance}, Execution: key.Execution}
}

// OfEpisode returns the run of an episode.
func OfEpisode(req *contract.EpisodeRequest) Run { return runOf(req.Key, req.Name, req.Version) }

// OfOperations returns the run of an entity's operations.
func OfOperations(req *contract.EntityRequest) Run {
	r := runOf(req.Key, "@"+req.Name, "")
	if len(req.Operations) > 0 {
		switch first := req.Operations[0].Body.(type) {
		case *history.EntityOperationSignaled:
			r.Operation = first.Operation
		case *history.EntityOperationCalled:
			r.Operation = first.Operation
		}
	}
	return r
}

// Watches reports whether turns in this process must go through the warden. It costs two atomic loads. The methods of
// this file allow a nil warden, which suspects nothing.
func (t *TurnWarden) Watches() bool {
	return t != nil && (t.table.turns.Load() > 0 || t.notes.wanted.Load())
}

// Knows reports whether there is a record against a turn or its name. It does not block.
func (t *TurnWarden) Knows(h Host, r Run) bool {
	if !t.Watches() {
		return false
	}
	r.Program = t.programOf(h)
	return t.table.get(r.subject).Level > 0 || t.table.get(r.name()).Level > 0
}

// Episode calls run, which has a host run an episode, unless that may end the host's process. It may wait a moment for
// other suspects. Errors: [contract.ErrEndsProcess], [contract.ErrSuspect], and those of run.
func (t *TurnWarden) Episode(ctx context.Context, h Host, req *contract.EpisodeRequest, run func() (history.Episode, error)) (e history.Episode, err error) {
	err = t.guard(ctx, h, OfEpisode(req), func(bool) (partly bool, err error) {
		e, err = run()
		end := e.Completion()
		return end != nil && end.Status == history.ContinuedAsNew, err
	})
	return e, err
}

// Operations is like [TurnWarden.Episode]. A suspect gets only its first operation: so the ones before the culprit are
// recorded, and the culprit is the next one when the entity is held.
func (t *TurnWarden) Operations(ctx context.Context, h Host, req contract.EntityRequest, run func(context.Context, contract.EntityRequest) (history.Batch, error)) (b history.Batch, err error) {
	err = t.guard(ctx, h, OfOperations(&req), func(onTrial bool) (partly bool, err error) {
		asked := len(req.Operations)
		if onTrial {
			req.Operations = req.Operations[:min(asked, 1)]
		}
		b, err = run(ctx, req)
		return len(b.Results) < asked, err
	})
	return b, err
}

// Query is like [TurnWarden.Episode], but waits for its trial until ctx is done. Its refusal is also [contract.ErrNoHandler].
func (t *TurnWarden) Query(ctx context.Context, h Host, q *contract.Inquiry, run func() (api.QueryAnswer, error)) (a api.QueryAnswer, err error) {
	r := OfEpisode(&q.Execution)
	r.Kind, r.Query = queryKind, q.Query
	err = t.guard(ctx, h, r, func(bool) (_ bool, err error) {
		a, err = run()
		return false, err
	})
	return a, err
}

// Preflight is like [TurnWarden.Query], for the check of all instances of a name. Only Go workers have a task hub.
func (t *TurnWarden) Preflight(ctx context.Context, h Host, hub history.TaskHub, name string, run func() error) error {
	return t.guard(ctx, h, Run{subject: subject{Kind: preflightKind, Name: name, Hub: hub}}, func(bool) (bool, error) { return false, run() })
}

// aftermathOfTurn is how long a turn stays on trial after it has returned. A goroutine that it has started may still panic.
const aftermathOfTurn = 50 * time.Millisecond

// guard runs a turn, on trial if it is a suspect, and draws the conclusions from its end.
func (t *TurnWarden) guard(ctx context.Context, h Host, r Run, run func(onTrial bool) (partly bool, err error)) error {
	if t == nil {
		_, err := run(false)
		return err
	}
	var a admission
	var erase func()
	if t.Watches() {
		r.Program = t.programOf(h)
		var p *place
		var err error
		if a, p, err = t.awaitTurn(ctx, h, r); p != nil {
			defer t.warden.endTurnTrial(p)
		}
		if err != nil {
			return err
		}
		if h == (Host{}) {
			erase = t.notes.write(r, a.level)
		}
	}
	process := t.warden.liveProcess(h.Node)
	partly, err := run(a.level > 0)
	switch {
	case erase == nil:
	case a.level > 0:
		time.Sleep(aftermathOfTurn) // see there
		erase()
	default:
		t.notes.eraseSoon(erase)
	}
	if err == nil {
		t.turnReturned(r, a, partly)
		return nil
	}
	return t.turnFailed(ctx, h, process, note{Run: r, Level: a.level}, err)
}

// turnFailed counts a death if the error of a turn shows one. Otherwise this node would give the code to one host after
// the other. process is that of the host's node when the turn began. It returns the error for the leader.
func (t *TurnWarden) turnFailed(ctx context.Context, h Host, process uint64, n note, err error) error {
	var died interface{ WorkerDied() }
	switch {
	case h.GoWorker != nil && errors.As(err, &died): // a process whose connections keep breaking counts once
		n.Process, n.Where = h.GoWorker.Go.Process, "worker "+h.GoWorker.Name
	case process != 0 && errors.Is(err, peer.ErrUnreachable) && ctx.Err() == nil && !t.warden.stopsOnPurpose(h.Node):
		n.Process, n.Where = processID(process), "node "+string(h.Node)
	case h.Node != "" && n.Kind == turnKind && errors.Is(err, contract.ErrEndsProcess):
		// The wardens differ for a moment. Only this one wakes the instance after a pause, so only it may have it parked.
		return contract.ErrSuspect
	default:
		return err
	}
	n.Program = t.programOf(h)
	t.countDeath(n)
	return err
}

// WorkerDied reports that a worker of the Durable Task protocol has ended while it had a turn. id identifies its
// process. WorkerDied returns true if the turn must go through the warden again before it is repeated. It does not block.
func (t *TurnWarden) WorkerDied(r Run, id, name string) (suspect bool) {
	if t == nil {
		return false
	}
	r.Program = sdkWorkers
	level := t.warden.levelOfTrial(r.subject)
	t.countDeath(note{Run: r, Level: level, Process: id, Where: "worker " + name})
	return level > 0 || t.table.get(r.subject).Level >= turnSuspect || t.table.get(r.name()).trialLevel(time.Now()) > 0
}
