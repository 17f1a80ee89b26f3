package client

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	reprise "github.com/reprise-run/reprise"
)

// Errors of calls. Test for them with errors.Is.
var (
	// ErrRefused: the cluster refused the request, and the client does not repeat it. All
	// errors up to ErrNotSupported are also ErrRefused. After ErrFull, ErrNoSpace, ErrLimited,
	// ErrShed, [ErrPaused] and [reprise.ErrQueueFull], the same request can succeed later.
	ErrRefused = errors.New("refused")
	// ErrExists: an instance has the ID, live or ended. Nothing was started. The error is an
	// *[ExistsError] if the instance could be read. See [StartOnce] and [ReplaceExisting].
	ErrExists = fmt.Errorf("%w: the instance ID is taken", ErrRefused)
	// ErrOtherOrchestrator: the ID of [StartOnce] belongs to a run of another orchestrator. Nothing was started or
	// sent. It is also ErrExists.
	ErrOtherOrchestrator = fmt.Errorf("%w by another orchestrator", ErrExists)
	// ErrOtherInput: the ID of [StartOnce] belongs to a run with another input. Nothing was started. It is also ErrExists.
	ErrOtherInput = fmt.Errorf("%w by a run with another input", ErrExists)
	// ErrAlreadyRan: a run with the ID has ended, and retention has deleted it with its result. Nothing was started or
	// sent. It is also ErrExists. [Client.Purge] frees the ID.
	ErrAlreadyRan = fmt.Errorf("%w by a run that retention has deleted", ErrExists)
	// ErrInvalid: the request is not valid.
	ErrInvalid = fmt.Errorf("%w: invalid request", ErrRefused)
	// ErrTooLarge: a payload is over the limit.
	ErrTooLarge = fmt.Errorf("%w: payload is too large", ErrRefused)
	// ErrExpired: the call was repeated for so long that the cluster does not remember
	// whether it did it, or the caller lost the right meanwhile. An earlier attempt may have done
	// it; the last one did not.
	ErrExpired = fmt.Errorf("%w: outcome unknown", ErrRefused)
	// ErrFull: too many events or operations wait for the instance. Nothing was sent. Try
	// again later.
	ErrFull = fmt.Errorf("%w: too many events", ErrRefused)
	// ErrNoSpace: the disks of the cluster are nearly full. Nothing was done. "reprise cluster" shows
	// the free space.
	ErrNoSpace = fmt.Errorf("%w: disk nearly full", ErrRefused)
	// ErrLimited: a limit of the task hub refused the start. Nothing was done. The error is a
	// *[LimitedError], which says when to try again. The client does not try again by itself.
	ErrLimited = fmt.Errorf("%w: limit of the task hub", ErrRefused)
	// ErrShed: the cluster is close to overload, and the read was [Dispensable]. Try again later.
	ErrShed = fmt.Errorf("%w: the cluster is busy", ErrRefused)
	// ErrNoHandler: the orchestration has no handler for the query or the update. The text
	// lists those that it has.
	ErrNoHandler = fmt.Errorf("%w: nothing handles it", ErrRefused)
	// ErrReplaced: another start has replaced the instance that the [Handle] refers to.
	// Nothing was done.
	ErrReplaced = fmt.Errorf("%w: another start has replaced the instance", ErrRefused)
	// ErrEnded: the orchestration has ended. An update may have had an effect, or have one
	// after a rewind, unless the error is also ErrNotTaken.
	ErrEnded = fmt.Errorf("%w: the orchestration has ended", ErrRefused)
	// ErrNotTaken: the orchestration ended before it took the event or the update, so that
	// had no effect. No rewind delivers it.
	ErrNotTaken = fmt.Errorf("%w: nothing was done", ErrEnded)
	// ErrNotEnded: the orchestration has not ended, or the entity is in use. Nothing was done.
	ErrNotEnded = fmt.Errorf("%w: it has not ended", ErrRefused)
	// ErrUnbound: no node has code for the orchestration.
	ErrUnbound = fmt.Errorf("%w: no code for it", ErrRefused)
	// ErrStale: the token belongs to an old attempt. The activity has finished, was canceled,
	// or has a newer attempt.
	ErrStale = fmt.Errorf("%w: the attempt is not wanted any more", ErrRefused)
	// ErrCutGone: the nodes no longer hold the state for a backup, for example because one was
	// restarted. Begin a new cut.
	ErrCutGone = fmt.Errorf("%w: the state for the backup is gone", ErrRefused)
	// ErrCursor: the cursor is no place in this stream. It is malformed or of another stream, the instance was
	// replaced, or a restore went back behind it. Forget the items, and read from the beginning.
	ErrCursor = fmt.Errorf("%w: the cursor does not belong to this stream", ErrRefused)
	// ErrUnconfirmed: more instances match the filter of a job than the caller has confirmed. Nothing was
	// done.
	ErrUnconfirmed = fmt.Errorf("%w: not confirmed", ErrRefused)
	// ErrUnauthenticated: the cluster does not know who the caller is. It needs a token or a client
	// certificate that the access file of the nodes has.
	ErrUnauthenticated = fmt.Errorf("%w: not signed in", ErrRefused)
	// ErrDenied: the caller lacks a role. The text says which one.
	ErrDenied = fmt.Errorf("%w: permission denied", ErrRefused)
	// ErrNotSupported: the node is too old for this call.
	ErrNotSupported = fmt.Errorf("%w: not supported", ErrRefused)

	// ErrNotFound: there is no such instance.
	ErrNotFound = errors.New("no such instance")
	// ErrNoNode: the cluster has no node with that name.
	ErrNoNode = errors.New("no such node")
	// ErrUnavailable: no node could answer within the time of [WithPatience]. The call may
	// have been done, unless the error is also [ErrOverloaded] or [ErrFrozen].
	ErrUnavailable = errors.New("cluster not reachable")
	// ErrTLS: the nodes use TLS and the client does not, or the other way round. It is also
	// ErrUnavailable. See [WithTLSFiles].
	ErrTLS = fmt.Errorf("%w: only one side uses TLS", ErrUnavailable)
	// ErrIssuerDown: the node runs, but cannot get the key with which the issuer has signed the
	// caller's token. Or the function of [WithTokenFrom] cannot reach the issuer. It is also ErrUnavailable.
	ErrIssuerDown = fmt.Errorf("%w: the issuer of the token is down", ErrUnavailable)
	// ErrClosed: the client is closed.
	ErrClosed = errors.New("client is closed")
)

// reasons has a row for each value of the trailer "reprise-error"; cluster/server/status.go
// has the other half of the table. byCode is for answers without that trailer.
var reasons = map[string]answer{
	"stopping":        {err: ErrUnavailable, again: true},
	"unavailable":     {err: ErrUnavailable, again: true},
	"issuer-down":     {err: ErrIssuerDown, again: true},
	"not-leading":     {err: ErrUnavailable, again: true},
	"no-leader":       {err: ErrUnavailable, again: true, leaderless: true},
	"overloaded":      {err: ErrUnavailable, again: true},
	"shed":            {err: ErrShed, undone: true},
	"unauthenticated": {err: ErrUnauthenticated, undone: true},
	"denied":          {err: ErrDenied, undone: true},
	"revoked":         {err: ErrDenied, revoked: true},
	"exists":          {err: ErrExists},
	"full":            {err: ErrFull},
	"queue-full":      {err: fmt.Errorf("%w: %w", ErrRefused, reprise.ErrQueueFull)},
	"no-queue":        {err: fmt.Errorf("%w: %w", ErrRefused, reprise.ErrNoQueue)},
	"no-space":        {err: ErrNoSpace},
	"paused":          {err: ErrPaused},
	"frozen":          {err: ErrFrozen},
	"limited":         {err: ErrLimited},
	"stale":           {err: ErrStale},
	"replaced":        {err: ErrReplaced},
	"ended":           {err: ErrNotTaken},
	"not-ended":       {err: ErrNotEnded},
	"not-found":       {err: ErrNotFound},
	"no-node":         {err: ErrNoNode},
	"refused":         {err: ErrRefused},
	"cut-gone":        {err: ErrCutGone},
	"cursor":          {err: ErrCursor},
	"unconfirmed":     {err: ErrUnconfirmed},
	"request-expired": {err: ErrExpired},
	"no-handler":      {err: ErrNoHandler},
	"unbound":         {err: ErrUnbound},
	"too-large":       {err: ErrTooLarge},
	"invalid":         {err: ErrInvalid},

	"other-cluster":      {err: ErrOtherCluster},
	"other-orchestrator": {err: ErrOtherOrchestrator},
	"other-input":        {err: ErrOtherInput},
	"already-ran":        {err: ErrAlreadyRan},
}

var byCode = map[codes.Code]answer{
	codes.Unavailable: {err: ErrUnavailable, again: true},
	// The time limit of an attempt, or a node that gave up.
	codes.DeadlineExceeded: {err: ErrUnavailable, again: true},
	codes.Canceled:         {err: ErrUnavailable, again: true},
	codes.Aborted:          {err: ErrUnavailable, again: true},
	codes.AlreadyExists:    {err: ErrExists},
	codes.NotFound:         {err: ErrNotFound},
	codes.InvalidArgument:  {err: ErrInvalid},
	// Without the trailer, this comes from gRPC: the message is over its size limit.
	codes.ResourceExhausted:  {err: ErrTooLarge},
	codes.FailedPrecondition: {err: ErrRefused},
	codes.PermissionDenied:   {err: ErrDenied, undone: true},
	codes.Unauthenticated:    {err: ErrUnauthenticated, undone: true},
	codes.Unimplemented:      {err: ErrNotSupported},
}

// answer is the error of an attempt, and what it means.
type answer struct {
	err    error // for callers, one of the errors above
	again  bool  // try again at another node
	undone bool  // this attempt had no effect and will have none
	// revoked: the token of the attempt lost its right while the node worked on it.
	revoked bool
	// noIssuer: the attempt got no token, because the issuer is down.
	noIssuer bool
	// leaderless: the node gave up because the partition had no leader.
	leaderless bool
	// clock is set if the partition refused the request as too old. It is the time on the
	// partition's clock.
	clock time.Time
	// refusal is set if the cluster is overloaded.
	refusal *refusal
}

// classify returns what the error of an attempt means. There is no further attempt if the
// context is done.
func classify(ctx context.Context, err error, trailer metadata.MD) answer {
	if ctx.Err() != nil {
		return answer{err: context.Cause(ctx)}
	}
	if missing, ok := errors.AsType[tokenError](err); ok {
		return answer{err: missing, undone: true, noIssuer: missing.isOutage()}
	}
	s := status.Convert(err)
	if reason := trailer.Get("reprise-error"); len(reason) > 0 {
		if a, ok := reasons[reason[0]]; ok {
			a.err = &callError{s.Message(), a.err}
			if errors.Is(a.err, ErrLimited) {
				a.err = newLimitedError(a.err, trailer)
			}
			if reason[0] == "overloaded" {
				a.refusal, a.undone = newRefusal(s.Message(), trailer)
			}
			if clock := trailer.Get("reprise-partition-time"); len(clock) > 0 && errors.Is(a.err, ErrExpired) {
				if nanos, err := strconv.ParseInt(clock[0], 10, 64); err == nil {
					a.undone, a.clock = true, time.Unix(0, nanos)
				}
			}
			return a
		}
	}
	if a, ok := fromProxy(s); ok {
		return a
	}
	if a, ok := byCode[s.Code()]; ok {
		a.err = &callError{plain(s.Message()), a.err}
		return a
	}
	return answer{err: err}
}

// plain says in our words what gRPC says: it removes the text around the error of a connection, and
// explains why a node does not know a call.
func plain(message string) string {
	if strings.HasPrefix(message, "unknown service ") || strings.HasPrefix(message, "unknown method ") {
		return fmt.Sprintf("the node that answered has an older release, so start it with the new release first (%s)", message)
	}
	if rest, ok := strings.CutPrefix(message, `connection error: desc = "transport: `); ok {
		return strings.TrimPrefix(strings.TrimSuffix(rest, `"`), "Error while dialing: ")
	}
	return message
}

// callError has the text of a node and one of the errors above.
type callError struct {
	message string
	kind    error
}

func (e *callError) Error() string { return e.message }
func (e *callError) Unwrap() error { return e.kind }
