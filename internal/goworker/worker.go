package goworker

import (
	"context"
	"crypto/rand"
	"errors"
	"sync"
	"sync/atomic"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/blobs"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/internal/executor"
	"github.com/reprise-run/reprise/internal/layout"
	"github.com/reprise-run/reprise/internal/workerconn"
	"github.com/reprise-run/reprise/internal/workerwire"
)

// Worker runs the code of a registry. It outlives its connections.
type Worker struct {
	cfg           Config
	orchestrators *executor.Orchestrators
	entities      *executor.Entities
	attempts      *attempts
	cuts          *cuts
	replays       replaySlots
	steps         *stepHost
	spans         *spanTaker
	dev           *atomic.Bool  // as in the last [workerwire.Welcome]
	newMain       chan struct{} // capacity 1: a node has taken the main connection

	// claiming is held while attempts change their connection. It comes before all other mutexes.
	claiming sync.Mutex

	mu    sync.Mutex // guards the fields below
	offer workerwire.Offer
	conn  *workerconn.Conn // the main connection; nil between two
	done  bool             // it is stopping, and a node has said that it expects nothing more
	sides map[*workerconn.Conn]*side

	stopping bool               // for good; the offer says the same during a pause
	away     chan struct{}      // closed when it may connect again; nil: it may
	hangUp   context.CancelFunc // ends all connections; nil before the first

	welcomes welcomes
}

// New returns a worker that has not connected yet.
func New(cfg Config) *Worker {
	cfg.fill()
	dev := new(atomic.Bool)
	r, options := cfg.Registry, executor.Options{Node: cfg.Name, Release: cfg.Program, InWorker: true, Dev: dev, Logger: cfg.Log, Memory: cfg.Memory}
	options.Blobs = func() blobs.Store { return cfg.Blobs }
	attemptBytes := cfg.Memory.Attempts.Size()
	inputs := newInputs(attemptBytes / inputsPart)
	w := &Worker{
		cfg: cfg, orchestrators: executor.NewOrchestrators(r, options), entities: executor.NewEntities(r, options),
		spans: newSpanTaker(cfg), dev: dev, newMain: make(chan struct{}, 1), sides: make(map[*workerconn.Conn]*side),
		offer: workerwire.Offer{
			Name: cfg.Name, Limits: cfg.Limits, AttemptBytes: attemptBytes - int64(inputs.maxBytes), Movable: true,
			About: history.GoWorker{Process: rand.Text(), Program: cfg.Program, Release: layout.Release, Labels: cfg.Labels, Versions: r.Versions(), Spans: cfg.Spans != nil, ActivityLimits: activityLimits(r)},
			Names: [history.WorkKinds][]string{
				history.OrchestratorWork: r.Runnable(), history.ActivityWork: r.Activities(), history.EntityWork: r.Entities(),
			},
		},
	}
	w.cuts = newCuts(cfg.Log, w.withdrawCut)
	w.attempts = newAttempts(executor.NewActivities(r, options), w.cuts)
	w.describeCode()
	w.attempts.inputs = inputs
	w.steps = newStepHost(keepingInputs{w.orchestrators, inputs}, w.entities, cfg.Limits, w.cuts)
	w.attempts.steps, w.steps.ResultOf = w.steps, w.attempts.resultOf
	return w
}

// Run works until ctx is done, and then finishes its work.
func (w *Worker) Run(ctx context.Context) error {
	err := w.work(ctx)
	ctx = context.WithoutCancel(ctx)
	return errors.Join(err, w.orchestrators.Close(ctx), w.entities.Close(ctx))
}

// serve works on the main connection, until the stream ends.
func (w *Worker) serve(ctx context.Context, stream workerconn.Stream) error {
	conn := workerconn.New(ctx, stream)
	if err := w.beginMain(conn); err != nil {
		return err
	}
	defer w.dropReplays()
	defer func() {
		s, ok := stream.(workerconn.Explained)
		w.cuts.disconnected(ctx.Err() != nil || errors.Is(conn.Reason(), workerconn.ErrStalled) || ok && s.EndedByNode())
	}()
	defer w.endMain(conn)
	h := w.handlers(conn, true, w.welcomed)
	h.Notes[workerwire.NoteLent] = workerwire.Handle(w.takeLent)
	h.Notes[workerwire.NoteDone] = w.takeDone
	return conn.Run(w.withPreflight(h))
}

// handlers returns those that all connections have.
func (w *Worker) handlers(conn *workerconn.Conn, isMain bool, welcomed func(workerwire.Welcome) error) workerconn.Handlers {
	var knowsPromises atomic.Bool // the node does; its welcome comes before all work
	calls := withFlush(w.spans.add(w.steps.calls(conn, isMain)))
	calls[executor.MethodCodecWait] = w.attempts.code.CodecWait
	return workerconn.Handlers{
		Calls: calls,
		Notes: map[workerconn.Method]func([]byte) error{
			workerwire.NoteWelcome: workerwire.Handle(func(by workerwire.Welcome) error {
				knowsPromises.Store(by.Promises)
				return welcomed(by)
			}),
			workerwire.NoteRun: workerwire.Handle(func(task contract.ActivityTask) error {
				task.AsCalled = task.AsCalled || !knowsPromises.Load()
				return w.attempts.run(conn, task)
			}),
			workerwire.NoteCancel:  workerwire.Handle(w.attempts.cancel),
			workerwire.NoteForget:  workerwire.Handle(w.attempts.forget),
			workerwire.NoteWritten: workerwire.Handle(w.attempts.written),
		},
	}
}

// beginMain sends the first notes of a main connection.
func (w *Worker) beginMain(conn *workerconn.Conn) error {
	w.claiming.Lock()
	defer w.claiming.Unlock()
	if err := w.attempts.claim(conn, workerwire.NoteClaim); err != nil {
		return err
	}
	w.changeOffer(func(o *workerwire.Offer) { w.conn, o.About.CutOff = conn, w.cuts.reports() })
	w.attempts.attach(conn)
	return nil
}

func (w *Worker) endMain(conn *workerconn.Conn) {
	w.claiming.Lock()
	defer w.claiming.Unlock()
	w.attempts.detach(conn)
	w.mu.Lock()
	defer w.mu.Unlock()
	w.conn = nil
}

func (w *Worker) withdrawCut(key string) {
	w.changeOffer(func(o *workerwire.Offer) { delete(o.About.CutOff, key) })
}

// changeOffer changes the offer, and sends it on all connections. If that fails, the next connection does.
func (w *Worker) changeOffer(change func(*workerwire.Offer)) {
	w.mu.Lock()
	defer w.mu.Unlock()
	change(&w.offer)
	w.offer.About.Revision++
	send := func(conn *workerconn.Conn) {
		if err := workerwire.Send(conn, workerwire.NoteOffer, w.offer); err != nil {
			conn.Close(err)
		}
	}
	if w.conn != nil {
		send(w.conn)
	}
	for conn := range w.sides {
		send(conn)
	}
}
