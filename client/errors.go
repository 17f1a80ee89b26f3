package client

import (
	"cmp"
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
	"github.com/reprise-run/reprise/api"
)

// Errors of calls. Test for them with errors.Is, or decide by [api.CodeOf].
var (
	// ErrRefused: the cluster refused the request, and nothing was done. The client does not repeat it. All
	// errors up to ErrNotSupported are also ErrRefused. After ErrFull, ErrNoSpace, ErrLimited,
	// ErrShed, [ErrPaused] and [reprise.ErrQueueFull], the same request can succeed later. [RunAndUpdate] has two steps,
	// and its new run stays if only the update is refused.
	ErrRefused = api.Errorf(api.CodeRefused, "refused")
	// ErrExists: an instance has the ID, live or ended. Nothing was started. The error is an
	// *[ExistsError] if the instance could be read. See [StartOnce] and [ReplaceExisting].
	ErrExists = api.Errorf(api.CodeExists, "%w: the instance ID is taken", ErrRefused)
	// ErrOtherOrchestrator: the ID of [StartOnce] belongs to a run of another orchestrator. Nothing was started or
	// sent. It is also ErrExists.
	ErrOtherOrchestrator = api.Errorf(api.CodeOtherOrchestrator, "%w by another orchestrator", ErrExists)
	// ErrOtherInput: the ID of [StartOnce] belongs to a run with another input. Nothing was started. It is also ErrExists.
	ErrOtherInput = api.Errorf(api.CodeOtherInput, "%w by a run with another input", ErrExists)
	// ErrAlreadyRan: a run with the ID has ended, and retention has deleted it with its result. Nothing was started or
	// sent. It is also ErrExists. [Client.Purge] frees the ID.
	ErrAlreadyRan = api.Errorf(api.CodeAlreadyRan, "%w by a run that retention has deleted", ErrExists)
	// ErrInvalid: the request is not valid.
	ErrInvalid = api.Errorf(api.CodeInvalid, "%w: invalid request", ErrRefused)
	// ErrTooLarge: a payload is over the limit.
	ErrTooLarge = api.Errorf(api.CodeTooLarge, "%w: payload is too large", ErrRefused)
	// ErrFull: too many events or operations wait for the instance. Nothing was sent. Try
	// again later.
	ErrFull = api.Errorf(api.CodeFull, "%w: too many events", ErrRefused)
	// ErrNoSpace: the disks of the cluster are nearly full. Nothing was done. "reprise cluster" shows
	// the free space.
	ErrNoSpace = api.Errorf(api.CodeNoSpace, "%w: disk nearly full", ErrRefused)
	// ErrLimited: a limit of the task hub refused the start. Nothing was done. The error is a
	// *[LimitedError], which says when to try again. The client does not try again by itself.
	ErrLimited = api.Errorf(api.CodeLimited, "%w: limit of the task hub", ErrRefused)
	// ErrShed: the cluster is close to overload, and the read was [Dispensable]. Try again later.
	ErrShed = api.Errorf(api.CodeShed, "%w: the cluster is busy", ErrRefused)
	// ErrNoHandler: the orchestration has no handler for the query or the update. The text
	// lists those that it has.
	ErrNoHandler = api.Errorf(api.CodeNoHandler, "%w: nothing handles it", ErrRefused)
	// ErrReplaced: another start has replaced the instance that the [Handle] refers to.
	// Nothing was done.
	ErrReplaced = api.Errorf(api.CodeReplaced, "%w: another start has replaced the instance", ErrRefused)
	// ErrNotTaken: the orchestration ended before it took the event or the update, so that
	// had no effect. No rewind delivers it. It is also ErrEnded.
	ErrNotTaken = api.Errorf(api.CodeEnded, "%w: %w: nothing was done", ErrRefused, ErrEnded)
	// ErrNotEnded: the orchestration has not ended, or the entity is in use. Nothing was done.
	ErrNotEnded = api.Errorf(api.CodeNotEnded, "%w: it has not ended", ErrRefused)
	// ErrUnbound: no node has code for the orchestration.
	ErrUnbound = api.Errorf(api.CodeUnbound, "%w: no code for it", ErrRefused)
	// ErrStale: the token belongs to an old attempt. The activity has finished, was canceled,
	// or has a newer attempt.
	ErrStale = api.Errorf(api.CodeStale, "%w: the attempt is not wanted any more", ErrRefused)
	// ErrCutGone: the nodes no longer hold the state for a backup, for example because one was
	// restarted. Begin a new cut.
	ErrCutGone = api.Errorf(api.CodeCutGone, "%w: the state for the backup is gone", ErrRefused)
	// ErrCursor: the cursor is no place in this stream. It is malformed or of another stream, the instance was
	// replaced, or a restore went back behind it. Forget the items, and read from the beginning.
	ErrCursor = api.Errorf(api.CodeCursor, "%w: the cursor does not belong to this stream", ErrRefused)
	// ErrUnconfirmed: more instances match the filter of a job than the caller has confirmed. Nothing was
	// done.
	ErrUnconfirmed = api.Errorf(api.CodeUnconfirmed, "%w: not confirmed", ErrRefused)
	// ErrUnauthenticated: the cluster does not know who the caller is. It needs a token or a client
	// certificate that the access file of the nodes has.
	ErrUnauthenticated = api.Errorf(api.CodeUnauthenticated, "%w: not signed in", ErrRefused)
	// ErrDenied: the caller lacks a role. The text says which one.
	ErrDenied = api.Errorf(api.CodeDenied, "%w: permission denied", ErrRefused)
	// ErrNotSupported: the node is too old for this call.
	ErrNotSupported = api.Errorf(api.CodeNotSupported, "%w: not supported", ErrRefused)

	// ErrExpired: the call was repeated for so long that the cluster does not remember
	// whether it did it, or the caller lost the right meanwhile. An earlier attempt may have done
	// it; the last one did not. [Client.Execute] also returns it if the run has started, and the wait for it is refused.
	ErrExpired = api.Errorf(api.CodeRequestExpired, "outcome unknown")
	// ErrEnded: the orchestration has ended. An update may have had an effect, or have one
	// after a rewind, unless the error is also ErrNotTaken.
	ErrEnded = api.Errorf(api.CodeNoReply, "the orchestration has ended")
	// ErrNotFound: there is no such instance.
	ErrNotFound = api.Errorf(api.CodeNotFound, "no such instance")
	// ErrNoNode: the cluster has no node with that name.
	ErrNoNode = api.Errorf(api.CodeNoNode, "no such node")
	// ErrUnavailable: no node could answer within the time of [WithPatience]. The call may
	// have been done, unless the error is also [ErrOverloaded] or [ErrFrozen].
	ErrUnavailable = api.Errorf(api.CodeUnavailable, "cluster not reachable")
	// ErrTLS: the nodes use TLS and the client does not, or the other way round. It is also
	// ErrUnavailable. See [WithTLSFiles].
	ErrTLS = fmt.Errorf("%w: only one side uses TLS", ErrUnavailable)
	// ErrIssuerDown: the node runs, but cannot get the key with which the issuer has signed the
	// caller's token. Or the function of [WithTokenFrom] cannot reach the issuer. It is also ErrUnavailable.
	ErrIssuerDown = api.Errorf(api.CodeIssuerDown, "%w: the issuer of the token is down", ErrUnavailable)
	// ErrClosed: the client is closed.
	ErrClosed = api.Errorf(api.CodeCanceled, "client is closed")
)

// sentinels has the error of this package for a code that a node sends. A code that is not listed gives
// [ErrRefused] if nothing was done, and otherwise [ErrUnavailable].
var sentinels = func() map[api.Code]error {
	byCode := map[api.Code]error{
		api.CodeRevoked:   ErrDenied,
		api.CodeNoRoute:   ErrNotSupported,
		api.CodeQueueFull: fmt.Errorf("%w: %w", ErrRefused, reprise.ErrQueueFull),
		api.CodeNoQueue:   fmt.Errorf("%w: %w", ErrRefused, reprise.ErrNoQueue),
	}
	for _, err := range []error{
		ErrAlreadyRan, ErrCursor, ErrCutGone, ErrDenied, ErrEnded, ErrExists, ErrExpired, ErrFrozen, ErrFull, ErrInvalid,
		ErrIssuerDown, ErrLimited, ErrNoHandler, ErrNoNode, ErrNoSpace, ErrNotEnded, ErrNotFound, ErrNotSupported,
		ErrNotTaken, ErrOtherCluster, ErrOtherInput, ErrOtherOrchestrator, ErrPaused, ErrReplaced, ErrReplyGone, ErrShed,
		ErrStale, ErrTooLarge, ErrUnauthenticated, ErrUnbound, ErrUnconfirmed,
	} {
		byCode[api.CodeOf(err)] = err
	}
	return byCode
}()

// byStatus has the codes for answers without a known one in the trailer "reprise-error".
var byStatus = map[codes.Code]api.Code{
	codes.Unavailable: api.CodeUnavailable,
	// The time limit of an attempt, or a node that gave up.
	codes.DeadlineExceeded: api.CodeUnavailable,
	codes.Canceled:         api.CodeUnavailable,
	codes.Aborted:          api.CodeUnavailable,
	codes.AlreadyExists:    api.CodeExists,
	codes.NotFound:         api.CodeNotFound,
	codes.InvalidArgument:  api.CodeInvalid,
	// Without the trailer, this comes from gRPC: the message is over its size limit.
	codes.ResourceExhausted:  api.CodeTooLarge,
	codes.FailedPrecondition: api.CodeRefused,
	codes.PermissionDenied:   api.CodeDenied,
	codes.Unauthenticated:    api.CodeUnauthenticated,
	codes.Unimplemented:      api.CodeNotSupported,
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
	if word := trailer.Get(api.ErrorKey); len(word) > 0 && api.Code(word[0]).Known() {
		return answerOf(api.Code(word[0]), s.Message(), trailer)
	}
	if a, ok := fromProxy(s); ok {
		return a
	}
	if code, ok := byStatus[s.Code()]; ok {
		return answerOf(code, plain(s.Message()), nil)
	}
	return answer{err: err}
}

// answerOf returns what an error with a code means. The trailer has its data, and may be nil.
func answerOf(code api.Code, message string, trailer metadata.MD) answer {
	e := &api.Error{Code: code, Message: message, Err: cmp.Or(sentinels[code], ErrUnavailable)}
	if sentinels[code] == nil && code.NothingDone() {
		e.Err = ErrRefused
	}
	for _, text := range trailer.Get(api.RetryAfterKey) {
		e.RetryAfter, _ = time.ParseDuration(text) // a malformed time says nothing
	}
	a := answer{
		err: e, again: code.Transient(), undone: e.NothingDone(),
		revoked: code == api.CodeRevoked, leaderless: code == api.CodeNoLeader,
	}
	switch code {
	case api.CodeLimited:
		e.RetryAfter = cmp.Or(e.RetryAfter, time.Second)
		a.err = &LimitedError{RetryAfter: e.RetryAfter, err: e}
	case api.CodeOverloaded:
		a.refusal = newRefusal(e, trailer)
	case api.CodeRequestExpired:
		for _, text := range trailer.Get(api.PartitionTimeKey) {
			if nanos, err := strconv.ParseInt(text, 10, 64); err == nil {
				a.undone, a.clock = true, time.Unix(0, nanos)
			}
		}
	}
	return a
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

// callError gives one of the errors above another text.
type callError struct {
	message string
	kind    error
}

func (e *callError) Error() string { return e.message }
func (e *callError) Unwrap() error { return e.kind }

// expiredBy returns the error for a refusal that has come after an attempt that may have had an effect.
func expiredBy(refusal error) error { return fmt.Errorf("%w: %w", ErrExpired, lateRefusal{refusal}) }

// lateRefusal matches its cause, but not [ErrRefused].
type lateRefusal struct{ error }

func (e lateRefusal) Is(target error) bool { return target != ErrRefused && errors.Is(e.error, target) }
