package leader

import (
	"context"
	"errors"
	"fmt"

	"github.com/cockroachdb/pebble/v2"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/internal/valuefiles"
)

// Log is the partition's replicated log during one leadership. The leadership begins when
// this replica has applied the entry that opens it. It ends when another replica takes over
// or when an entry is refused. *raftlog.Leadership implements Log.
type Log interface {
	// Epoch identifies the leadership. Each leadership of a partition has a higher epoch
	// than the one before.
	Epoch() uint64
	// Propose hands over a Pebble batch (its Repr) and returns its sequence number: 1, 2,
	// 3, … within the leadership. Every key must be in the partition's range. The log
	// copies the bytes. Propose does not wait, and only the leader's loop calls it. An
	// error ends the leadership.
	Propose(batch []byte) (sequence uint64, err error)
	// Applied returns the sequence number of the newest entry of this leadership that this
	// replica has applied; 0 if there is none.
	Applied() uint64
	// Advanced receives a signal after Applied rose. Its capacity is 1, so one signal may
	// stand for several entries.
	Advanced() <-chan struct{}
	// State reads what this replica has applied. It is valid during the leadership.
	State() pebble.Reader
	// Freeze returns an iterator over the state as it is right after the entry with this sequence
	// number. It fails if this replica has applied a later one. It may block for a moment.
	Freeze(sequence uint64) (*valuefiles.Iterator, error)
	// Confirm is the read check. It returns nil only if this replica led the partition at
	// some moment after the call began. Any goroutine may call it.
	Confirm(ctx context.Context) error
}

// Executor runs the code of orchestrators. It is safe for concurrent use. The leader never
// asks for two episodes of one execution at the same time.
type Executor interface {
	// Episode runs one episode and returns what the code decided. It may take as long as
	// the user's code takes. An orchestrator that fails or panics is not an error: its
	// episode ends with an ExecutionCompleted that has a failure.
	//
	// [contract.ErrUnbound], [contract.ErrNoLocal], [contract.ErrNoMemory] and *[history.NondeterminismError] park the instance.
	// After an error with a method MaxMessages() int, the leader asks again at once, with at most so
	// many messages. After any other error, it asks again later.
	Episode(ctx context.Context, req contract.EpisodeRequest) (history.Episode, error)
	// Query asks an execution a question and changes nothing. The execution may have ended,
	// and it runs no episode meanwhile. It answers from exactly the recorded episodes.
	// Query returns when ctx is done, or after a time limit of the executor, even if the
	// user's code does not return.
	//
	// Errors: [contract.ErrUnbound], [contract.ErrNoHandler], *[history.NondeterminismError], others.
	Query(ctx context.Context, q contract.Inquiry) (api.QueryAnswer, error)
	// Forget drops the kept execution, if there is one. It does not block.
	Forget(key contract.ExecutionKey)
	// ForgetEpoch drops every kept execution of a leadership. It does not block.
	ForgetEpoch(partition uint32, epoch uint64)
}

// Workers knows the workers that are connected to any node: those of the Durable Task protocol, and Go workers. The
// loop calls it, so it must not block.
type Workers interface {
	// Any reports whether there are any.
	Any() bool
	// Wants reports whether one of them asks for some work.
	Wants(history.Work) bool
	// WantsInGo reports whether a Go worker does. These count as nodes: their jobs take common places, and are
	// parked if they do not yield.
	WantsInGo(history.Work) bool
	// HasRoom reports whether they take another job, besides those that this leader runs.
	HasRoom(work history.Work, running, slow int) bool
	// OfSDKs returns the IDs of the workers of Microsoft's SDKs, in a stable order.
	OfSDKs() map[history.TaskHub][]string
	// AnySilent reports whether a worker of a task hub has stopped answering.
	AnySilent(history.TaskHub) bool
	// HeldUpBySilence reports whether work waits because of such workers. begun is set if an SDK has begun the run.
	HeldUpBySilence(work history.Work, begun bool) bool
}

// EntityExecutor runs the code of entities. It is safe for concurrent use. The leader never
// asks for two runs of one entity at the same time.
type EntityExecutor interface {
	// Operations runs the operations one after the other and returns their results. An
	// operation that fails has a result, too: it changes no state and sends
	// nothing. [contract.ErrUnbound] and [contract.ErrPanicked] park the entity. After any other error, the leader asks again
	// later.
	Operations(ctx context.Context, req contract.EntityRequest) (history.Batch, error)
}

// Dispatcher brings attempts of activities to nodes that have the function. It is safe for
// concurrent use. Results come back through [Leader.Complete].
type Dispatcher interface {
	// Dispatch takes an attempt. It returns false if no node has room for the activity or
	// no node binds it; then the dispatcher calls [Leader.CapacityFreed] later. It does not
	// block.
	Dispatch(task contract.ActivityTask) bool
	// HasRoom reports whether Dispatch would take so many attempts of an activity, with these options, now.
	// If not, the dispatcher calls [Leader.CapacityFreed] later. It does not block.
	HasRoom(activity history.Work, options *history.TaskOptions, attempts int) bool
	// Obstacle says why attempts of an activity, with these options, wait for a node. Nil: none has
	// to. The error wraps [ErrNoNode] if no node runs the activity, and [ErrLimited] if its limits or
	// that of the task hub are reached. Any other error means that all such nodes are busy. It does not block.
	Obstacle(activity history.Work, options *history.TaskOptions) error
	// Overdue returns how many functions of an activity run on after their attempt and count
	// towards its limits, as far as this node knows. It does not block.
	Overdue(name string) int
	// Node returns the name of the node that has taken the attempt. Empty: none has. It does not block.
	Node(attempt contract.AttemptID) string
	// Cancel tells the node that runs the attempt that its result is not needed, and why.
	// The reason may be empty. It does not block.
	Cancel(attempt contract.AttemptID, reason string)
	// Survey asks every node which attempts of the partition it runs, or holds the result
	// of. It returns when every node has answered or was declared dead, after 5 s at most.
	// From then on, these nodes refuse work of lower epochs and send their results to this
	// leader.
	Survey(ctx context.Context, partition uint32, epoch uint64) []contract.AttemptID
}

// ErrNoNode says that no node runs an activity, no matter how much room there is.
var ErrNoNode = errors.New("no node runs it")

// ErrLimited says that the nodes have room, but already run as many attempts as the limits of the activity
// or of the task hub allow.
var ErrLimited = errors.New("its limits are reached")

// ErrHubLimited is the [ErrLimited] of a task hub.
var ErrHubLimited = fmt.Errorf("%w: its nodes have used their shares of the task hub's limit (concurrent-activities)", ErrLimited)

// Transport brings messages to the leaders of other partitions, which take them through
// [Leader.Deliver]. It is safe for concurrent use.
type Transport interface {
	// Send takes a run of messages and calls done once, from any goroutine, with the
	// receiver's answer. After an error, the run may or may not have arrived. Send does not
	// block.
	//
	// The runs of a lane should arrive in the order of the calls, or not at all. If a run
	// comes too early, the receiver refuses it and the sender sends it again.
	Send(run LaneRun, done func(LaneAnswer, error))
}

// LaneRun is a run of messages in a lane, with consecutive numbers. A number always stands
// for the same message, whichever leader of the sending partition sends it.
type LaneRun struct {
	From  uint32
	To    uint32
	First uint64 // the number of the first message
	// Messages are as [partition.OutboxMessage.Encode] returns them. The tag is the name on the
	// wire; other releases expect it.
	Messages [][]byte `msgpack:"Letters"`
	Cut      uint64   // the sender's cut number
	// Asked lists entities of the receiver; the sender wants to know which of them are
	// still full. Such a run has no messages and is answered at once.
	Asked []api.InstanceRef `msgpack:",omitempty"`
}

// LaneAnswer says how far the receiver has recorded a lane.
type LaneAnswer struct {
	Received uint64 // all messages up to this number are recorded
	Cut      uint64 // the receiver's cut number
	// Full lists the full entities among those that the run signals or asks about. The tag has
	// the name on the wire; other releases expect it.
	Full []FullEntity `msgpack:"Crowded,omitempty"`
}

// FullEntity is an entity whose inbox is full.
type FullEntity struct {
	Entity  api.InstanceRef
	Waiting int64 // operations that wait for it
	Bytes   int64 `msgpack:",omitempty"` // their payload
}
