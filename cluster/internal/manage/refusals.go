package manage

import (
	"errors"
	"fmt"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster/internal/member/local"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/peer"
)

// CountRefusal counts an error for the metrics and the overview, if it is a refusal under load. It is for the
// servers of this module, which refuse some calls before the node sees them.
func (rs *Runs) CountRefusal(hub history.TaskHub, err error) {
	if errors.Is(err, api.ErrOverloaded) {
		rs.router.Refusals.Note(hub, err)
	}
}

// retryAfter returns when to repeat a request that a limit or an overload has refused for now.
func retryAfter(err error) (after time.Duration, refused bool) {
	if limit, ok := errors.AsType[*api.LimitError](err); ok {
		return limit.RetryAfter, true
	}
	if overload, ok := errors.AsType[*api.OverloadError](err); ok {
		return overload.RetryAfter, true
	}
	return 0, false
}

// overloadProblems says how many requests for a task hub were refused under load. It is empty if none was.
// The reasons name orchestrators, so those of other task hubs are left out.
func overloadProblems(hub history.TaskHub, told map[peer.NodeID]*local.NodeInfo) []string {
	var sum local.Refused
	for _, info := range told {
		if info != nil {
			sum = sum.Add(info.Refused[hub])
		}
	}
	if sum.Count == 0 {
		return nil
	}
	text := fmt.Sprintf("overload has refused %d requests for this task hub in the last minute", sum.Count)
	if sum.Count == 1 {
		text = "overload has refused a request for this task hub in the last minute"
	}
	if sum.Reason != "" {
		text += " (" + sum.Reason + ")"
	}
	return []string{text}
}
