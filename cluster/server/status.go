package server

import (
	"context"
	"errors"
	"log/slog"
	"strconv"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/cluster/access"
	"github.com/reprise-run/reprise/cluster/internal/workers"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/oidc"
	"github.com/reprise-run/reprise/internal/wiretext"
	"github.com/reprise-run/reprise/partition/leader"
)

// statuses translates errors into gRPC codes. The first match counts. The reason is sent in the
// trailer reprise-error, because several errors have the same code. client/errors.go has the
// other half of the table.
var statuses = []struct {
	err    error
	code   codes.Code
	reason string
}{
	{errStopping, codes.Unavailable, "stopping"},
	{errShed, codes.ResourceExhausted, "shed"},
	{access.ErrRevoked, codes.PermissionDenied, "revoked"},
	{access.ErrIssuerDown, codes.Unavailable, "issuer-down"},
	{access.ErrUnauthenticated, codes.Unauthenticated, "unauthenticated"},
	{access.ErrDenied, codes.PermissionDenied, "denied"},
	{cluster.ErrNoLeader, codes.Unavailable, "no-leader"},
	{cluster.ErrUnavailable, codes.Unavailable, "unavailable"},
	{leader.ErrNotLeading, codes.Unavailable, "not-leading"},
	{leader.ErrOverloaded, codes.ResourceExhausted, "overloaded"},
	{leader.ErrFull, codes.ResourceExhausted, "full"},
	{leader.ErrQueueFull, codes.ResourceExhausted, "queue-full"},
	{leader.ErrNoQueue, codes.FailedPrecondition, "no-queue"},
	{leader.ErrHubLimit, codes.ResourceExhausted, "limited"},
	{leader.ErrNoSpace, codes.ResourceExhausted, "no-space"},
	{errOtherCluster, codes.FailedPrecondition, "other-cluster"},
	{leader.ErrPaused, codes.FailedPrecondition, "paused"},
	{leader.ErrFrozen, codes.Unavailable, "frozen"},
	{cluster.ErrThawed, codes.FailedPrecondition, "refused"},
	{leader.ErrExists, codes.AlreadyExists, "exists"},
	{leader.ErrOtherOrchestrator, codes.AlreadyExists, "other-orchestrator"},
	{leader.ErrOtherInput, codes.AlreadyExists, "other-input"},
	{leader.ErrAlreadyRan, codes.AlreadyExists, "already-ran"},
	{leader.ErrNotFound, codes.NotFound, "not-found"},
	{cluster.ErrNoNode, codes.NotFound, "no-node"},
	{cluster.ErrRemovalRefused, codes.FailedPrecondition, "refused"},
	{cluster.ErrRevocationRefused, codes.FailedPrecondition, "refused"},
	{cluster.ErrReplaceRefused, codes.FailedPrecondition, "refused"},
	{cluster.ErrDrainRefused, codes.FailedPrecondition, "refused"},
	{cluster.ErrCutGone, codes.FailedPrecondition, "cut-gone"},
	{cluster.ErrNeedsUpgrade, codes.FailedPrecondition, "refused"},
	{cluster.ErrHubRefused, codes.FailedPrecondition, "refused"},
	{cluster.ErrUpgradeRefused, codes.FailedPrecondition, "refused"},
	{leader.ErrNotRewindable, codes.FailedPrecondition, "refused"},
	{leader.ErrSuspendedAbove, codes.FailedPrecondition, "refused"},
	{leader.ErrNotForkable, codes.FailedPrecondition, "refused"},
	{cluster.ErrUnconfirmed, codes.FailedPrecondition, "unconfirmed"},
	{cluster.ErrNotTriggered, codes.FailedPrecondition, "refused"},
	{leader.ErrCursor, codes.FailedPrecondition, "cursor"},
	{leader.ErrIndex, codes.FailedPrecondition, "index"},
	{leader.ErrStale, codes.FailedPrecondition, "stale"},
	{leader.ErrReplaced, codes.FailedPrecondition, "replaced"},
	{leader.ErrEnded, codes.FailedPrecondition, "ended"},
	{leader.ErrNotEnded, codes.FailedPrecondition, "not-ended"},
	{leader.ErrRequestExpired, codes.FailedPrecondition, "request-expired"},
	{leader.ErrNoHandler, codes.FailedPrecondition, "no-handler"},
	{leader.ErrUnbound, codes.FailedPrecondition, "unbound"},
	{leader.ErrTooLarge, codes.InvalidArgument, "too-large"},
	{leader.ErrInvalid, codes.InvalidArgument, "invalid"},
	{workers.ErrSilent, codes.DeadlineExceeded, ""},
	{context.Canceled, codes.Canceled, ""},
	{context.DeadlineExceeded, codes.DeadlineExceeded, ""},
}

// trailerOf returns the trailer for an error. If the partition refused a request as too
// old, the trailer also has the time on the partition's clock, in nanoseconds since 1970.
// If this was the first attempt, the client may send the request again with that time. If a limit of
// the task hub or an overload refused it as a whole, the trailer says when to try again, such as "200ms".
func trailerOf(reason string, err error) metadata.MD {
	if reason == "" {
		return nil
	}
	md := metadata.Pairs("reprise-error", reason)
	var expired *leader.ExpiredError
	if errors.As(err, &expired) {
		md.Set("reprise-partition-time", strconv.FormatInt(expired.Clock.UnixNano(), 10))
	}
	var limit *leader.LimitError
	if errors.As(err, &limit) {
		md.Set("reprise-retry-after", limit.RetryAfter.String())
	}
	if overload, ok := errors.AsType[*leader.OverloadError](err); ok {
		md.Set("reprise-retry-after", overload.RetryAfter.String())
		md.Set("reprise-overload-bin", strings.ToValidUTF8(overload.Reason, "?")) // binary, because names need not be ASCII
	}
	return md
}

// toStatus returns the gRPC status for an error. An error that is not in the table is
// logged and becomes INTERNAL.
func toStatus(ctx context.Context, log *slog.Logger, method string, err error) (trailer metadata.MD, _ error) {
	if _, ok := status.FromError(err); ok { // made by this package, or by gRPC
		return nil, err
	}
	if cause := context.Cause(ctx); cause != nil && errors.Is(err, context.Canceled) {
		err = cause // the server stops, or the caller has lost the right; otherwise it is the same
	}
	text := wiretext.Brief(err.Error())
	var badID *history.InvalidIDError
	if errors.As(err, &badID) {
		return trailerOf("invalid", nil), status.Error(codes.InvalidArgument, text)
	}
	for _, s := range statuses {
		if errors.Is(err, s.err) {
			return trailerOf(s.reason, err), status.Error(s.code, text)
		}
	}
	log.Error("request failed", "method", method, "error", text)
	return nil, status.Error(codes.Internal, text)
}

// askToWaitAgain returns the status for a call that has failed. If the token of its wait has expired, the .NET SDK gets
// the only code after which it calls again. Python and Java would report that code as the user's timeout.
func askToWaitAgain(ctx context.Context, method string, err error) error {
	if method == durabletask.TaskHubSidecarService_WaitForInstanceCompletion_FullMethodName && status.Code(err) == codes.PermissionDenied &&
		errors.Is(context.Cause(ctx), oidc.ErrExpired) && strings.Contains(first(ctx, "user-agent"), "grpc-dotnet") {
		return status.Error(codes.DeadlineExceeded, status.Convert(err).Message())
	}
	return err
}
