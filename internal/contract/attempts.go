package contract

import (
	"strconv"
	"time"

	"github.com/reprise-run/reprise/history"
)

// AttemptID names one attempt of one activity.
type AttemptID struct {
	Partition uint32
	Hub       history.TaskHub
	Instance  history.InstanceID
	Execution history.ExecutionID
	TaskID    int32
	Fence     history.Fence
}

// ActivityTask is one attempt of an activity, ready to run.
type ActivityTask struct {
	Attempt AttemptID
	Number  int // 1 for the first attempt
	Name    string
	Version string
	// FilterVersion is partition.Activity.Version.
	FilterVersion string `msgpack:",omitempty"`
	Input         history.Payload
	// Key is the idempotency key: the same for all attempts of the activity.
	Key     string
	Timeout time.Duration // of this attempt, from when it begins; 0: none
	// IdleLimit is how long the function may run without a sign of life; see [FirstIdleLimit]. 0: for ever.
	IdleLimit time.Duration `msgpack:",omitempty"`
	history.Trace
	Tags    map[string]string
	Options *history.TaskOptions `msgpack:",omitempty"` // nil: none
	// Progress is the newest progress that earlier attempts saved; nil: none.
	Progress history.Payload `msgpack:",omitempty"`
	// Process is the process ID of the node that the attempt is sent to, as the dispatcher
	// knows it. If the activity is attempted at most once, no other process may begin the
	// attempt.
	Process uint64 `msgpack:",omitempty"`
	// ForWorker is set by the dispatcher if the node is to pass the attempt on to a worker.
	ForWorker bool `msgpack:",omitempty"`
	// ForGoWorker is set with ForWorker if that is a Go worker.
	ForGoWorker bool `msgpack:",omitempty"`
	// Suspicion is the level of a suspect, which must run on TrialNode; see package internal/suspicion.
	Suspicion int    `msgpack:",omitempty"`
	TrialNode string `msgpack:"-"`
	// Orchestrator is the name of the one that has called.
	Orchestrator string `msgpack:"-"`
	// Unread is set if the node or worker that last got the task could not decode its input.
	Unread bool `msgpack:",omitempty"`
	// AsCalled is set if the leader may not know [ActivityResult].Lacks. The attempt then runs with the options that it has.
	AsCalled bool `msgpack:",omitempty" json:"-"`
	// Home is [history.TaskOptions].Home. It is only known on the leader's node.
	Home string `msgpack:"-" json:"-"`
	// Keeper is the process of the Go worker that keeps the execution. Only that one gets the Invitation. It may get
	// KeptInput in place of Input.
	Keeper     string     `msgpack:",omitempty" json:"-"`
	Invitation Invitation `msgpack:",omitempty" json:"-"`
	KeptInput  Checksum   `msgpack:",omitempty" json:"-"`
}

// ActivityResult is how an attempt ended. Failure is nil if it succeeded.
type ActivityResult struct {
	Attempt AttemptID
	Node    string // which node or Go worker ran it, for people
	Result  history.Payload
	Failure *history.Failure
	// Release is the [history.ReleaseName] of the code there.
	Release string `msgpack:",omitempty"`
	// OnWorker is set if the attempt was meant for a worker.
	OnWorker bool `msgpack:",omitempty"`
	// Lost is set if a worker got the attempt and will not answer, or a stopping node gives it back. See Leader.AttemptsLost.
	Lost bool `msgpack:",omitempty"`
	// Idle is set with Lost if the function has exceeded its [ActivityTask].IdleLimit, and then returned an error.
	Idle bool `msgpack:",omitempty"`
	// Lacks is set with Lost if the function has not run, because the options of the task do not keep these promises.
	Lacks *history.Promises `msgpack:",omitempty" json:"-"`
	// WorkerDied is set with Lost if the worker has disconnected while it ran the attempt.
	WorkerDied bool `msgpack:",omitempty"`
	// Unclaimed is set with Lost if a Go worker has left its node. It may have claimed the attempt at another one.
	Unclaimed bool `msgpack:",omitempty"`
	// Pending is set if the function has returned and the attempt will be completed by its
	// token. Ran is how long the function ran.
	Pending bool          `msgpack:",omitempty"`
	Ran     time.Duration `msgpack:",omitempty"`
	// Progress is the newest progress that the attempt saved, if the leader may not have it.
	Progress history.Payload `msgpack:",omitempty"`
	// Spent is how many units of its limiter the attempt has used, from 0 to [history.MaxQuotaAmount]. Nil: it has not said.
	Spent *int64 `msgpack:",omitempty"`
	// Written is what the attempt has written to streams, if the leader may not have it.
	Written history.Written `msgpack:",omitempty"`
	// Process is that of the Go worker which has a large Result until it is recorded. Its node sets it.
	Process string `msgpack:",omitempty" json:"-"`
	// Early answers the invitation of the attempt.
	Early EarlyEpisode `msgpack:",omitempty" json:"-"`
	// KeyRead is [history.Attempt].KeyRead.
	KeyRead bool `msgpack:",omitempty"`
}

// Writes are the items that an attempt has written to streams while it runs.
type Writes struct {
	Attempt AttemptID
	Written history.Written
}

// WriteVerdict is a leader's answer to [Writes]. The numbers are sent between nodes.
type WriteVerdict uint8

// The answers to [Writes].
const (
	// WriteAgain: nothing was stored. Send it again later, to the leader of that time.
	WriteAgain WriteVerdict = 0
	// WriteStored: all of it is committed.
	WriteStored WriteVerdict = 1
	// WriteUnwanted: the attempt is not wanted any more.
	WriteUnwanted WriteVerdict = 2
	// WriteFull: the attempt has exceeded a limit of streams. Nothing more of it is stored, and it fails.
	WriteFull WriteVerdict = 3
)

// Heartbeat says that an attempt still runs.
type Heartbeat struct {
	Attempt  AttemptID
	Progress history.Payload `msgpack:",omitempty"` // nil: unchanged
}

// Work returns the code that the attempt needs.
func (t *ActivityTask) Work() history.Work {
	return history.Work{Hub: t.Attempt.Hub, Kind: history.ActivityWork, Name: t.Name, Version: t.FilterVersion}
}

// Invited returns the process that is invited to an early episode; empty if none is.
func (t *ActivityTask) Invited() string {
	if t.Invitation.Mark == 0 {
		return ""
	}
	return t.Keeper
}

// IdempotencyKey returns the key that all attempts of an activity share.
func IdempotencyKey(key ExecutionKey, taskID int32) string {
	return string(key.Hub) + "/" + string(key.Instance) + "/" + string(key.Execution) + "/" + strconv.Itoa(int(taskID))
}
