package intake

import (
	"fmt"
	"strconv"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster/internal/jobs"
	"github.com/reprise-run/reprise/history"
)

// MaxRequestIDBytes limits request IDs, because leaders store them.
const MaxRequestIDBytes = 128

// Identity returns the identity for the values of [api.RequestIDKey] and [api.RequestTimeKey]; the zero value without an ID.
func Identity(id, sent string) (api.RequestIdentity, error) {
	if id == "" {
		return api.RequestIdentity{}, nil
	}
	if len(id) > MaxRequestIDBytes {
		return api.RequestIdentity{}, fmt.Errorf("%w: %s has %d bytes; the limit is %d", api.ErrInvalid, api.RequestIDKey, len(id), MaxRequestIDBytes)
	}
	nanos, err := strconv.ParseInt(sent, 10, 64)
	if err != nil {
		return api.RequestIdentity{}, fmt.Errorf("%w: %s %q is not a number of nanoseconds since 1970", api.ErrInvalid, api.RequestTimeKey, sent)
	}
	return api.RequestIdentity{ID: id, Sent: time.Unix(0, nanos).UTC()}, nil
}

// CheckTaskHub returns why no call can be for a task hub, or nil.
func CheckTaskHub(hub history.TaskHub) error {
	if hub == jobs.Hub {
		return fmt.Errorf("%w: the task hub %q belongs to the cluster; use \"reprise job\" to see jobs", api.ErrInvalid, hub)
	}
	return history.ValidateTaskHub(hub)
}
