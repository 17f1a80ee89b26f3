package httpapi

import (
	"context"
	"errors"
	"fmt"
	"math"
	"net/http"
	"strconv"

	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/cluster/access"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/wiretext"
	"github.com/reprise-run/reprise/partition/leader"
)

var (
	errNoRoute  = errors.New("no route has this method and path; " + Path + "/openapi.json lists them")
	errStopping = errors.New("the node is stopping; try another one")
	errNoCode   = errors.New("unknown orchestrator")
)

func invalid(format string, args ...any) error {
	return fmt.Errorf("%w: %s", leader.ErrInvalid, fmt.Sprintf(format, args...))
}

// statuses translates errors into status codes. The first match counts. The reasons are those of the gRPC
// services, so that the audit log has the same words for both.
var statuses = []struct {
	err    error
	status int
	reason string
}{
	{errNoRoute, http.StatusNotFound, "no-route"},
	{errNoCode, http.StatusBadRequest, "unbound"},
	{errStopping, http.StatusServiceUnavailable, "stopping"},
	{access.ErrRevoked, http.StatusForbidden, "revoked"},
	{access.ErrIssuerDown, http.StatusServiceUnavailable, "unavailable"},
	{access.ErrUnauthenticated, http.StatusUnauthorized, "unauthenticated"},
	{access.ErrDenied, http.StatusForbidden, "denied"},
	{cluster.ErrUnavailable, http.StatusServiceUnavailable, "unavailable"},
	{leader.ErrNotLeading, http.StatusServiceUnavailable, "not-leading"},
	{leader.ErrRequestExpired, http.StatusServiceUnavailable, "request-expired"},
	{leader.ErrNoSpace, http.StatusServiceUnavailable, "no-space"},
	{leader.ErrPaused, http.StatusServiceUnavailable, "paused"},
	{leader.ErrFrozen, http.StatusServiceUnavailable, "frozen"},
	{leader.ErrOverloaded, http.StatusTooManyRequests, "overloaded"},
	{leader.ErrFull, http.StatusTooManyRequests, "full"},
	{leader.ErrQueueFull, http.StatusTooManyRequests, "queue-full"},
	{leader.ErrNoQueue, http.StatusBadRequest, "no-queue"},
	{leader.ErrHubLimit, http.StatusTooManyRequests, "limited"},
	{leader.ErrNotFound, http.StatusNotFound, "not-found"},
	{leader.ErrEnded, http.StatusGone, "ended"},
	{leader.ErrStale, http.StatusGone, "stale"},
	{leader.ErrIndex, http.StatusConflict, "index"},
	{leader.ErrExists, http.StatusConflict, "exists"},
	{leader.ErrOtherOrchestrator, http.StatusConflict, "other-orchestrator"},
	{leader.ErrOtherInput, http.StatusConflict, "other-input"},
	{leader.ErrAlreadyRan, http.StatusConflict, "already-ran"},
	{leader.ErrNotEnded, http.StatusConflict, "not-ended"},
	{leader.ErrReplaced, http.StatusConflict, "replaced"},
	{cluster.ErrNeedsUpgrade, http.StatusConflict, "refused"},
	{leader.ErrSuspendedAbove, http.StatusConflict, "refused"},
	{cluster.ErrHubRefused, http.StatusConflict, "refused"},
	{leader.ErrNotRewindable, http.StatusBadRequest, "refused"},
	{leader.ErrCursor, http.StatusBadRequest, "cursor"},
	{leader.ErrTooLarge, http.StatusRequestEntityTooLarge, "too-large"},
	{leader.ErrInvalid, http.StatusBadRequest, "invalid"},
	{context.DeadlineExceeded, http.StatusServiceUnavailable, "unavailable"},
	{context.Canceled, http.StatusServiceUnavailable, "Canceled"},
}

// problem is the body of an error.
type problem struct {
	Message string `json:"message"`
	Reason  string `json:"reason"`
}

// failure returns the answer for an error.
func failure(err error) answer {
	status, reason := classify(err)
	a := answer{status: status, reason: reason, body: problem{wiretext.Brief(err.Error()), reason}}
	switch status {
	case http.StatusUnauthorized:
		a.headers = map[string]string{"WWW-Authenticate": "Bearer"}
	case http.StatusTooManyRequests, http.StatusServiceUnavailable:
		seconds := 1
		if limit, ok := errors.AsType[*leader.LimitError](err); ok {
			seconds = max(seconds, int(math.Ceil(limit.RetryAfter.Seconds())))
		}
		if overload, ok := errors.AsType[*leader.OverloadError](err); ok {
			seconds = max(seconds, int(math.Ceil(overload.RetryAfter.Seconds())))
		}
		a.headers = map[string]string{"Retry-After": strconv.Itoa(seconds)}
	}
	return a
}

func classify(err error) (status int, reason string) {
	if _, bad := errors.AsType[*history.InvalidIDError](err); bad {
		err = leader.ErrInvalid
	}
	for _, s := range statuses {
		if errors.Is(err, s.err) {
			return s.status, s.reason
		}
	}
	return http.StatusInternalServerError, "Internal"
}
