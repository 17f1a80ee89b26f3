package batches

import (
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"github.com/reprise-run/reprise/history"
)

// Describe returns what the status of a batch says. Only its parts know the items that are open.
func Describe(id history.InstanceID, execution history.ExecutionID, status history.Status, custom history.Payload, now time.Time) (history.BatchStatus, error) {
	var p Progress
	if custom != nil {
		if err := json.Unmarshal(custom, &p); err != nil {
			return history.BatchStatus{}, fmt.Errorf("read the progress of the batch %q: %w", id, err)
		}
	}
	b := history.BatchStatus{
		ID: id, Execution: execution, Status: status, Item: p.Item, Listed: p.Listed, AllListed: p.AllListed,
		Done: p.Done, Failed: p.Failed, SetAside: p.SetAside, Tolerate: p.Tolerate, Stopped: p.Stopped,
	}
	if status == history.Running {
		b.Rate = p.Rate(now)
	}
	return b, nil
}

// IsEvent reports whether an event is one that only a batch reads. It means nothing after the end of that batch.
func IsEvent(name string) bool { return strings.HasPrefix(name, "reprise.batch-") }
