//go:build long

package sim

import (
	"context"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/layout"
	"github.com/reprise-run/reprise/schedule"
	"github.com/reprise-run/reprise/why"
)

var quiet = slog.New(slog.NewTextHandler(io.Discard, nil))

// simPartitions is the number of partitions: enough for several leaders, few enough for a fast
// simulation.
const simPartitions = 3

// acked is a start that was acknowledged.
type acked struct {
	ref       api.InstanceRef
	execution history.ExecutionID
	plan      plan
	// seen is the longest history of the execution that a client has read.
	seen []history.Event
}

// workload holds what the clients of a world have done and learned.
type workload struct {
	world    *World
	workshop *workshop
	most     int // problems; see enough
	began    time.Time

	restamped atomic.Int64 // requests that expired and got a new time
	followed  atomic.Int64 // orchestrations that were watched to their end
	rewound   atomic.Int64 // rewinds that were acknowledged
	decided   atomic.Int64 // decisions for runs that had parked after a guarded rewind
	listed    atomic.Int64 // lists that were compared with what they must have
	explained atomic.Int64 // answers to why an open orchestration does not move
	// hasNewestLevel is set once the format level has risen.
	hasNewestLevel atomic.Bool
	beacons        beacons
	chats          chats

	mu        sync.Mutex // guards all below
	acked     []*acked
	registers map[history.InstanceID]*register
	unknown   int // starts of unknown outcome
	collected []collecting
	banked    []banking
	published []publishing // and not purged
	senders   []api.InstanceRef
	jobs      []startedJob
	batches   []startedBatch
	counted   map[int]*counting // by client
	canceled  []cancelling
	parcels   []api.InstanceRef
	delivered []api.InstanceRef
	books     []bookkeeping
	stocks    []*stock
	repaired  []repairing
	purchases []purchasing
	reruns    []*rerunning
	freed     []*freeing
	errands   []startedErrand
	journals  []journaling
	schedules []*scheduled
	onTime    int // scheduled times that ran
	oldRuns   int // checked histories that began under old rules
	problems  []string
}

func newWorkload(w *World, problems int) *workload {
	l := &workload{world: w, most: max(problems, 1), began: time.Now(), registers: map[history.InstanceID]*register{}, counted: map[int]*counting{}}
	l.chats.reads, l.chats.endReads = context.WithCancel(context.Background())
	return l
}

// complain records a problem.
func (l *workload) complain(format string, args ...any) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.problems = append(l.problems, fmt.Sprintf(format, args...))
}

// enough reports whether there are so many problems that more would tell nothing new. If the cluster no
// longer answers, each further question would take minutes.
func (l *workload) enough() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.problems) >= l.most
}

// endEarly ends the faults when there are enough problems.
func (l *workload) endEarly(ctx context.Context, end func()) {
	for pause(ctx, time.Second) {
		if l.enough() || l.world.lostValue.Load() != nil {
			end()
		}
	}
}

// raiseLevel raises the format level of the cluster once all nodes have the newest release.
func (l *workload) raiseLevel(ctx context.Context) {
	pause(ctx, time.Until(l.world.upgrade))
	for i := 0; pause(ctx, time.Second); i++ {
		if n := l.world.running(i % len(l.world.nodes)); n != nil {
			attempt, cancel := context.WithTimeout(ctx, 15*time.Second)
			level, err := n.UpgradeCluster(attempt)
			cancel()
			if err == nil && level == layout.FormatLevel {
				l.hasNewestLevel.Store(true)
				return
			}
		}
	}
}

// client is one client. It sends each request to a random node.
type client struct {
	*workload
	number int
	rng    *rand.Rand
	serial int
	// ahead is how far the client's clock is ahead. It can be negative.
	ahead time.Duration
	// patience is how long the client repeats a request, turn is the timeout of one try.
	patience, turn time.Duration
}

func (l *workload) client(number int, seed uint64) *client {
	c := &client{workload: l, number: number, rng: rand.New(rand.NewPCG(seed, 100+uint64(number))), patience: patience, turn: patience}
	if c.rng.IntN(4) == 0 {
		c.ahead = time.Duration(c.rng.Int64N(int64(2*time.Hour))) - time.Hour
	}
	return c
}

// run sends requests until ctx ends, and finishes the last one.
func (c *client) run(ctx context.Context) {
	for pause(ctx, time.Duration(c.rng.IntN(4000))*time.Millisecond) {
		switch n := c.rng.IntN(14); {
		case n < 6:
			if c.startMixed(); n == 0 {
				c.startJob()
			} else if n == 1 && c.rng.IntN(3) == 0 {
				c.startBatch()
			}
		case n == 6 && c.rng.IntN(2) == 0:
			c.collect(ctx)
		case n < 8:
			c.touchRegister()
		case n == 13 && c.rng.IntN(2) == 0:
			c.cancel(ctx)
		case n == 13:
			c.keep(ctx)
		case n == 12 && c.rng.IntN(2) == 0:
			c.callCounter()
		case n >= 10:
			c.bank(ctx)
		case n == 9 && c.rng.IntN(2) == 0:
			if c.repair(); c.rng.IntN(2) == 0 {
				c.purchase()
			} else {
				c.rerun()
			}
		case n == 9 && c.rng.IntN(2) == 0:
			c.free(ctx)
		default:
			c.readBack()
			c.recall()
		}
	}
}

// patience is how long a client usually repeats a request.
const patience = 20 * time.Second

// ask sends a request to random nodes until there is a final answer, by the rules of package client.
// Every try has the same identity; nil means that the request changes nothing. If the identity is too
// old for the partition, and no try can have been executed, it gets a new time. known is false if the
// outcome is unknown.
func (c *client) ask(identity *api.RequestIdentity, try func(ctx context.Context, node caller) error) (err error, known bool) {
	deadline := time.Now().Add(c.patience)
	maybe := false // a try may have been executed
	for time.Now().Before(deadline) {
		node := c.world.running(c.rng.IntN(len(c.world.nodes)))
		if node == nil {
			time.Sleep(50 * time.Millisecond) // until the node may have been restarted
			continue
		}
		ctx, cancel := context.WithTimeout(context.Background(), min(c.turn, time.Until(deadline)))
		err := try(ctx, node)
		cancel()
		var expired *api.ExpiredError
		switch {
		case err == nil, errors.Is(err, api.ErrNotFound), errors.Is(err, api.ErrExists), errors.Is(err, api.ErrFull),
			errors.Is(err, api.ErrNotEnded), errors.Is(err, api.ErrReplaced):
			return err, true
		case errors.As(err, &expired) && !maybe:
			identity.Sent = expired.Clock
			c.restamped.Add(1)
		case errors.Is(err, api.ErrRequestExpired):
			return err, false
		case errors.Is(err, api.ErrOverloaded):
		default:
			maybe = true
		}
		time.Sleep(time.Duration(20+c.rng.IntN(100)) * time.Millisecond)
	}
	return context.DeadlineExceeded, !maybe
}

// caller has the methods of a node that clients use.
type caller interface {
	StartInstance(context.Context, api.StartRequest) (api.StartAnswer, error)
	Terminate(context.Context, api.TerminateRequest) error
	Cancel(context.Context, api.CancelRequest) error
	Update(context.Context, api.UpdateRequest) (api.UpdateReply, error)
	Send(context.Context, api.SendRequest) (api.SendAnswer, error)
	Raise(context.Context, api.RaiseRequest) error
	Status(context.Context, api.StatusRequest) (api.Instance, error)
	Wait(context.Context, api.WaitRequest) (api.Instance, error)
	Watch(context.Context, api.WatchRequest) (api.WatchAnswer, error)
	History(context.Context, api.HistoryRequest) (api.HistoryPage, error)
	Signal(context.Context, api.SignalRequest) error
	Entity(context.Context, api.EntityStatusRequest) (api.Entity, error)
	Why(context.Context, api.InstanceRef) (why.Answer, error)
	TaskHubs(context.Context) ([]api.TaskHub, error)
	ChangeSchedule(context.Context, history.TaskHub, string, schedule.Command, api.RequestIdentity) (schedule.Answer, error)
	manager
	queueManager
	limiterManager
}

func (c *client) newExecution() history.ExecutionID {
	var b [16]byte
	for i := range b {
		b[i] = byte(c.rng.Uint32())
	}
	return startOf(history.ExecutionID(hex.EncodeToString(b[:])))
}

// Each try of a start asks for a new execution, as nodes do for real clients. The last two digits of the
// execution ID count the tries.

// tried returns the execution of the next try of a start.
func tried(execution history.ExecutionID) history.ExecutionID {
	var n int
	if _, err := fmt.Sscanf(string(execution[len(execution)-2:]), "%x", &n); err != nil {
		panic(err)
	}
	return startOf(execution)[:len(execution)-2] + history.ExecutionID(fmt.Sprintf("%02x", n+1))
}

// startOf returns the execution ID without the number of the try.
func startOf(execution history.ExecutionID) history.ExecutionID {
	if execution == "" {
		return ""
	}
	return execution[:len(execution)-2] + "00"
}

func (c *client) identity() api.RequestIdentity {
	c.serial++
	return api.RequestIdentity{ID: fmt.Sprintf("c%d-%d", c.number, c.serial), Sent: time.Now().Add(c.ahead)}
}

func (c *client) startMixed() {
	p := plan{Seed: c.rng.Uint64() >> 12, Steps: 1 + c.rng.IntN(6)}
	input, err := json.Marshal(p)
	if err != nil {
		panic(err)
	}
	identity := c.identity()
	req := api.StartRequest{
		Instance:  api.InstanceRef{Hub: "sim", ID: history.InstanceID(identity.ID)},
		Execution: c.newExecution(), Name: mixed.Name(), Input: input, Identity: identity,
	}
	var answer api.StartAnswer
	err, known := c.ask(&req.Identity, func(ctx context.Context, node caller) (err error) {
		req.Execution = tried(req.Execution)
		answer, err = node.StartInstance(ctx, req)
		return err
	})
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case err == nil:
		if startOf(answer.Execution) != startOf(req.Execution) || !answer.Started {
			c.problems = append(c.problems, fmt.Sprintf("G2: start of %s was answered with another execution: %+v", req.Instance.ID, answer))
		}
		c.acked = append(c.acked, &acked{ref: req.Instance, execution: answer.Execution, plan: p})
	case !known:
		c.unknown++
	case errors.Is(err, api.ErrExists):
		c.problems = append(c.problems, fmt.Sprintf("G2: start of %s was refused, but no other client starts it: %v", req.Instance.ID, err))
	}
}

// readBack reads the history of an acknowledged start. The instance must exist, and its history must
// continue what was read before (G1, G3).
func (c *client) readBack() {
	c.mu.Lock()
	if len(c.acked) == 0 {
		c.mu.Unlock()
		return
	}
	a := c.acked[max(0, len(c.acked)-1-c.rng.IntN(min(len(c.acked), 100)))]
	c.mu.Unlock()
	var page api.HistoryPage
	err, _ := c.ask(nil, func(ctx context.Context, node caller) (err error) {
		page, err = node.History(ctx, api.HistoryRequest{Instance: a.ref, Execution: a.execution})
		return err
	})
	if errors.Is(err, api.ErrNotFound) {
		c.complain("G1: %s does not exist, but its start was acknowledged", a.ref.ID)
	}
	if err != nil {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if diff := notPrefix(a.seen, page.Events); diff != "" {
		c.problems = append(c.problems, fmt.Sprintf("G3: history of %s: %s", a.ref.ID, diff))
	}
	if len(page.Events) > len(a.seen) {
		a.seen = page.Events
	}
}
