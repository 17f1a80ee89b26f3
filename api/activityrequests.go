package api

import "github.com/reprise-run/reprise/history"

// PendingActivity names a pending activity of an instance. TaskID is the number of its TaskScheduled
// event. With [history.NoID], it names code that is held because it may end the process.
type PendingActivity struct {
	Instance InstanceRef
	Run      Run
	TaskID   int32
}

// RetryNowRequest lets the next attempt of an activity begin now, and not after its back-off.
type RetryNowRequest struct {
	Activity PendingActivity
	Identity RequestIdentity
}

// ResolveRequest ends a pending activity by hand, wherever it is. A failure is final: the retry
// policy does not apply.
type ResolveRequest struct {
	Activity PendingActivity
	Result   history.Payload
	Failure  *history.Failure // nil: the activity succeeded
	Identity RequestIdentity
}

// CompleteRequest completes an attempt of an activity by its token. If it says that the attempt
// has failed, the activity's retry policy decides what follows.
type CompleteRequest struct {
	Token    history.AttemptToken
	Result   history.Payload
	Failure  *history.Failure // nil: the attempt succeeded
	Identity RequestIdentity
}

// HeartbeatRequest says that an attempt with a token is still being worked on.
type HeartbeatRequest struct {
	Token    history.AttemptToken
	Progress history.Payload // nil: what was saved before stays
}
