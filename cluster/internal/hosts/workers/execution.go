package workers

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/internal/tasktags"
	"github.com/reprise-run/reprise/internal/wire"
	"github.com/reprise-run/reprise/internal/wiretext"
)

// execution is the history of an execution in the form that workers get. It is not safe for concurrent use.
type execution struct {
	key      contract.ExecutionKey
	episodes int64
	sdk      wire.SDKHistory
	past     []byte // see [item].Past; it only grows, so items can share it
	position position
	repairs  []string // the faults of each [repairRecord]

	readsTags bool           // see [readsTags]
	calls     tasktags.Calls // empty unless it does

	activities   int                          // that have no result
	children     map[int32]bool               // the decisions whose children have not ended
	keptChildren []history.KeptChild          // of the last rewind, as long as the code has not started them again
	fingerprints map[history.InstanceID]int64 // of these children; the history may lack them
	timers       map[int32]int32              // the decisions of the code's open timers, by action
	events       raisedEvents
	canceled     *history.ExecutionCancelRequested
	deadline     deadline
	unreadable   *history.Failure // why no worker can read the history

	isChild bool
	unknown map[int32]bool // the actions that have failed with an unknown outcome

	steps   *tasktags.Steps // nil unless the code can clean up
	cleanup cleanup
	held    map[int32]*heldOutcome // by call
	graces  map[int32]grace        // by timer
}

// position says where an execution stands: all that is needed to turn actions into decisions. Copies share their
// slices and maps, so these are never changed in place.
type position struct {
	Instance  history.InstanceID
	Execution history.ExecutionID
	// LastID is the highest ID of a decision, and LastAction that of an action.
	LastID, LastAction int32
	// Failed are the actions whose activity or child has failed. Python retries them with the same ID.
	Failed       []int32           `msgpack:",omitempty"`
	Section      section           // the newest one
	Tags         map[string]string `msgpack:",omitempty"`
	LargestEvent int               // in bytes
	// Cut is set if the answer decides nothing; see lostends.go.
	Cut bool `msgpack:",omitempty"`
}

// section is a critical section.
type section struct {
	ID      int32                `msgpack:",omitempty"` // of its decision
	Name    string               `msgpack:",omitempty"` // by which the SDK knows it
	LockSet []history.InstanceID `msgpack:",omitempty"` // empty after it was left
	unlocks int                  // in the answer that is being read
	Entered bool                 `msgpack:",omitempty"`
}

func newExecution(key contract.ExecutionKey, episodes int64) *execution {
	return &execution{
		key: key, episodes: episodes, sdk: wire.SDKHistory{Instance: key.Instance}, children: make(map[int32]bool), timers: make(map[int32]int32),
		position: position{Instance: key.Instance, Execution: key.Execution, LastID: history.NoID, LastAction: history.NoID},
	}
}

// add appends an event, and returns its encoded wire form; nil if workers do not get it.
// The result shares memory with x.past.
func (x *execution) add(e history.Event) (encoded []byte, err error) {
	past := encoder{x.past}
	if encodesByHand(e) {
		x.follow(e, nil)
		past.message(pastEventsField, func() { past.event(e, x.sdk.ActionID) })
	} else {
		m, err := x.sdk.Next(e)
		if err != nil {
			return nil, err
		}
		note, err := e.Note()
		if err != nil {
			return nil, err
		}
		x.follow(e, m)
		if !x.adapt(m, note.Recalled && utf8.Valid(history.PayloadOf(e.Body))) {
			return nil, nil
		}
		past.message(pastEventsField, func() { past.data, err = wiretext.Append(past.data, m) })
		if err != nil {
			return nil, fmt.Errorf("encode an event of type %v: %w", e.Body.Kind(), err)
		}
	}
	if e.ID == history.NoID && !utf8.Valid(history.PayloadOf(e.Body)) { // decisions have lost theirs in [trimPayload]
		x.unreadable = notText(fmt.Sprintf("the payload of an event of type %v", e.Body.Kind()), history.PayloadOf(e.Body))
	}
	encoded, _ = protowire.ConsumeBytes(past.data[len(x.past)+protowire.SizeTag(pastEventsField):])
	x.past, x.position.LargestEvent = past.data, max(x.position.LargestEvent, len(encoded))
	return encoded, nil
}

// adapt changes the wire form of an event for workers, and reports whether they get it at all. m may be nil.
func (x *execution) adapt(m *durabletask.HistoryEvent, recalled bool) bool {
	if m == nil || m.GetExecutionSuspended() != nil || m.GetExecutionResumed() != nil || m.GetExecutionRewound() != nil {
		return false // the server has done what these events ask of a worker
	}
	if started := m.GetExecutionStarted(); started != nil {
		started.OrchestrationInstance.ExecutionId = wire.FromText(string(x.key.Execution)) // a rewind changes it
	}
	trimPayload(m, recalled)
	return true
}

// follow notes what an event means for later actions. m is its wire form; nil if [encodesByHand].
func (x *execution) follow(e history.Event, m *durabletask.HistoryEvent) {
	p := &x.position
	switch {
	case e.ID == history.NoID:
	case e.Body.Kind() >= history.KindTimerCanceled: // the protocol has no such action
		p.LastID = e.ID
	default:
		p.advance(e.ID, x.sdk.ActionID(e.ID))
	}
	if x.readsTags {
		x.calls.Follow(e, x.sdk.ActionID)
	}
	switch b := e.Body.(type) {
	case *history.ExecutionStarted:
		p.Tags, x.deadline.at, x.isChild = b.Tags, b.Deadline, b.Parent != nil
	case *history.TimerCreated:
		if e.TimerName() == history.CleanupLimitTimer {
			x.cleanup.limit = deadline{b.FireAt, serverTimer{id: e.ID, armed: true}}
			x.cleanup.limits++
		} else if x.sdk.IsAction(e.ID) {
			x.timers[x.sdk.ActionID(e.ID)] = e.ID
		} else if b.Step == nil {
			x.deadline.serverTimer = serverTimer{id: e.ID, armed: true}
		}
	case *history.TimerCanceled:
		delete(x.timers, x.sdk.ActionID(b.TimerID))
	case *history.TimerFired:
		delete(x.timers, x.sdk.ActionID(b.TimerID))
		x.deadline.follow(b)
		x.cleanup.limit.follow(b)
	case *history.ExecutionCancelRequested:
		x.canceled = b
	case *history.ExecutionRewound:
		x.keptChildren = slices.Clone(b.Children)
		for i, c := range x.keptChildren {
			x.keptChildren[i].Fingerprint = cmp.Or(c.Fingerprint, x.fingerprints[c.Instance])
		}
	case *history.TaskScheduled:
		x.activities++
	case *history.TaskCompleted:
		x.activities--
		delete(x.unknown, x.sdk.ActionID(b.TaskID))
	case *history.TaskFailed:
		x.activities--
		x.showOutcome(b.TaskID, false, b.Failure, m.GetTaskFailed().GetFailureDetails())
		p.Failed = append(p.Failed, x.sdk.ActionID(b.TaskID))
	case *history.SubOrchestrationInstanceCreated:
		x.children[e.ID] = true
		x.keptChildren = slices.DeleteFunc(x.keptChildren, func(c history.KeptChild) bool { return c.Instance == b.Instance })
	case *history.SubOrchestrationInstanceCompleted:
		delete(x.unknown, x.sdk.ActionID(b.TaskID))
		delete(x.children, b.TaskID)
	case *history.SubOrchestrationInstanceFailed:
		x.showOutcome(b.TaskID, true, b.Failure, m.GetSubOrchestrationInstanceFailed().GetFailureDetails())
		delete(x.children, b.TaskID)
		p.Failed = append(p.Failed, x.sdk.ActionID(b.TaskID))
	case *history.EntityLockRequested:
		p.Section = section{ID: e.ID, Name: m.GetEntityLockRequested().GetCriticalSectionId(), LockSet: b.LockSet}
	case *history.EntityLockGranted:
		p.Section.Entered = true
	case *history.EntityUnlockSent:
		p.Section.LockSet = nil
	}
}

// advance notes a decision and the action that it records.
func (p *position) advance(decision, action int32) {
	if action <= p.LastAction {
		p.Failed = slices.DeleteFunc(slices.Clone(p.Failed), func(id int32) bool { return id == action })
	}
	p.LastID, p.LastAction = decision, max(p.LastAction, action)
}

// noteKept notes the inputs of the children that a rewind has kept. Call it before the first event is added.
func (x *execution) noteKept(kept []history.KeptDecision) {
	x.fingerprints = make(map[history.InstanceID]int64)
	for _, d := range kept {
		if i := d.Intent; i.Kind == history.KindSubOrchestrationInstanceCreated {
			child := history.SubOrchestrationInstanceCreated{Name: i.Name, Input: d.Input, Detached: i.Detached}
			x.fingerprints[i.Target] = child.Fingerprint()
		}
	}
}

// keepChildIDs gives children the IDs that they had before a rewind, so that those which have completed do not run
// again. The JavaScript SDK derives them from the ID of the execution, which a rewind changes.
func (x *execution) keepChildIDs(decided []history.Event) {
	for _, e := range decided {
		b, ok := e.Body.(*history.SubOrchestrationInstanceCreated)
		if !ok || len(x.keptChildren) == 0 || !strings.HasPrefix(string(b.Instance), string(x.key.Execution)+":") {
			continue
		}
		fingerprint := b.Fingerprint()
		if i := slices.IndexFunc(x.keptChildren, func(c history.KeptChild) bool { return c.Fingerprint == fingerprint }); i >= 0 {
			b.Instance = x.keptChildren[i].Instance
			x.keptChildren = slices.Delete(x.keptChildren, i, i+1)
		}
	}
}
