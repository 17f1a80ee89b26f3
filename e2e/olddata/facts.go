package olddata

import (
	"context"
	"time"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
)

// Nodes are the names of the nodes, and of their directories in an archive. The last one has stopped
// after the batch [Flushed]. The others were killed after the batch [Logged].
var Nodes = []string{"n1", "n2", "n3"}

// An archive has everything twice. The IDs of instances and the keys of accounts begin with the batch.
const (
	Flushed = "flushed" // is in the state stores, and cut from the logs
	Logged  = "logged"  // is only in the logs
)

// FactsFile is the file of an archive that has the [Facts], as JSON.
const FactsFile = "facts.json"

// BackupDir is the directory of an archive that has a backup. The release has made that just before the kill.
const BackupDir = "backup"

// Facts are what a release has said about its cluster just before the kill.
type Facts struct {
	Killed    time.Time
	Cluster   string
	Instances map[history.InstanceID]Instance
	// Jobs has the ID of a job for each batch.
	Jobs map[string]string `json:",omitempty"`
	// Delivered is the time in the receipts of requests.
	Delivered time.Time `json:",omitzero"`
	// Keys has the idempotency key of the local activity that an instance was running.
	Keys map[history.InstanceID]string `json:",omitempty"`
	// TaskKeys has the idempotency key for each input with which [Task] has run.
	TaskKeys map[string]string `json:",omitempty"`
}

// Instance is what all releases say about an orchestration, in a form that does not depend on the release.
type Instance struct {
	Name, Execution, Parent              string
	Status                               int
	Input, Output, CustomStatus, Failure string
	Tags                                 map[string]string `json:",omitempty"`
	Created, Completed                   time.Time
	Events                               []HistoryEvent
}

// HistoryEvent is an event in the history of an [Instance].
type HistoryEvent struct {
	Kind int
	ID   int32
	Time time.Time
}

// Describe reads an orchestration with its history.
func Describe(ctx context.Context, c *client.Client, id history.InstanceID) (Instance, error) {
	in, err := c.Status(ctx, id)
	if err != nil {
		return Instance{}, err
	}
	d := Instance{
		Name: in.Name, Execution: string(in.Execution), Parent: string(in.Parent), Status: int(in.Status),
		Input: string(in.Input), Output: string(in.Output), CustomStatus: string(in.CustomStatus),
		Created: in.Created.UTC(), Completed: in.Completed.UTC(),
	}
	if len(in.Tags) > 0 {
		d.Tags = in.Tags
	}
	if in.Failure != nil {
		d.Failure = in.Failure.Message
	}
	for e, err := range c.History(ctx, id, in.Execution) {
		if err != nil {
			return d, err
		}
		d.Events = append(d.Events, HistoryEvent{int(e.Body.Kind()), e.ID, e.Time.UTC()})
	}
	return d, nil
}

// Until calls done until that returns true or an error, or ctx ends.
func Until(ctx context.Context, done func() (bool, error)) error {
	for {
		if ok, err := done(); ok || err != nil {
			return err
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(50 * time.Millisecond): // nothing announces most of these changes
		}
	}
}
