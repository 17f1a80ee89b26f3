package instances

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/cmd/reprise/internal/cli"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/eventjson"
	"github.com/reprise-run/reprise/internal/flowview"
)

// StatusCommand returns "reprise status".
func StatusCommand(p *cli.Program) *cobra.Command {
	var t cli.Target
	var execution string
	cmd := &cobra.Command{
		Use:   "status ID",
		Short: "Show an instance and what it waits for",
		Args:  cli.OneID,
	}
	t.Flags(cmd)
	executionFlag(cmd, &execution)
	cmd.RunE = t.Asks(func(ctx context.Context, c *client.Client, args []string) error {
		in, err := c.StatusOf(ctx, history.InstanceID(args[0]), history.ExecutionID(execution))
		if err != nil {
			return orNoExecution(err, execution)
		}
		var streams []eventjson.Stream
		var batches []history.BatchStatus
		if in.AsEarlier() == nil {
			if streams, err = streamsOf(ctx, c, in.ID); err != nil {
				return err
			}
			batches = batchesOf(ctx, p, c, in.ID)
		}
		if t.Output == "json" {
			out := statusJSON(in)
			out.Streams, out.Batches = streams, batches
			return p.PrintJSON(out)
		}
		if t.OmitsPayloads() {
			in.Input = history.Payload("(left out)")
		}
		return printStatus(p, in, func(row statusRow) {
			printBatches(row, batches, func(command string) string { return p.Hint(c, command, string(in.ID)) })
			for _, s := range streams {
				row("Stream", "%s (items: %d)", s.Name, s.Items)
			}
		})
	})
	return cmd
}

// InstanceJSON is an instance for programs. Its field names are those of Durable
// Functions, where that has the field.
type InstanceJSON struct {
	Name               string                `json:"name"`
	InstanceID         string                `json:"instanceId"`
	ExecutionID        string                `json:"executionId"`
	Version            string                `json:"version,omitempty"`
	RuntimeStatus      string                `json:"runtimeStatus"`
	Input              json.RawMessage       `json:"input"`
	CustomStatus       json.RawMessage       `json:"customStatus"`
	Output             json.RawMessage       `json:"output"`
	Failure            *cli.FailureJSON      `json:"failure,omitempty"`
	CreatedTime        time.Time             `json:"createdTime"`
	LastUpdatedTime    time.Time             `json:"lastUpdatedTime"`
	CompletedTime      time.Time             `json:"completedTime,omitzero"`
	ScheduledStartTime time.Time             `json:"scheduledStartTime,omitzero"`
	Tags               map[string]string     `json:"tags,omitempty"`
	ParentInstanceID   string                `json:"parentInstanceId,omitempty"`
	Queue              string                `json:"queue,omitempty"`
	QueueKey           string                `json:"queueKey,omitempty"`
	Priority           int                   `json:"priority,omitempty"`
	ForkOf             history.InstanceID    `json:"forkOf,omitempty"`
	HistoryEvents      int64                 `json:"historyEvents"`
	Waiting            []string              `json:"waiting,omitempty"`
	Causes             []history.Cause       `json:"causes,omitempty"`
	Untaken            []history.Untaken     `json:"untaken,omitempty"`
	ToCheck            []history.StepToCheck `json:"toCheck,omitempty"`
	Release            string                `json:"release,omitempty"`
	OtherReleases      []string              `json:"otherReleases,omitempty"`
	Parked             string                `json:"parked,omitempty"`
	Deadline           time.Time             `json:"deadline,omitzero"`
	CancelRequest      *cancelJSON           `json:"cancelRequest,omitempty"`
	Suspension         *suspensionJSON       `json:"suspension,omitempty"`
	OnWorker           bool                  `json:"onWorker,omitempty"`
	Workers            []string              `json:"workers,omitempty"`
	Streams            []eventjson.Stream    `json:"streams,omitempty"`
	Batches            []history.BatchStatus `json:"batches,omitempty"`

	EarlierExecutions []history.EarlierExecution `json:"earlierExecutions,omitempty"`
}

// cancelJSON is a request to cancel an orchestration that has not ended yet.
type cancelJSON struct {
	Time   time.Time `json:"time"`
	Reason string    `json:"reason"`
}

// suspensionJSON says since when and why an instance is suspended.
type suspensionJSON struct {
	Since  time.Time `json:"since"`
	Reason string    `json:"reason"`
}

func statusJSON(in client.Instance) InstanceJSON {
	out := InstanceJSON{
		Name: in.Name, InstanceID: string(in.ID), ExecutionID: string(in.Execution), Version: in.Version,
		RuntimeStatus: in.Status.String(),
		Input:         cli.AsJSON(in.Input), CustomStatus: cli.AsJSON(in.CustomStatus), Output: cli.AsJSON(in.Output),
		Failure:     eventjson.FailureOf(in.Failure),
		CreatedTime: in.Created, LastUpdatedTime: in.Updated,
		CompletedTime: in.Completed, ScheduledStartTime: in.ScheduledStart,
		Queue: in.Queue, QueueKey: in.QueueKey, Priority: in.Priority,
		Tags: in.Tags, ParentInstanceID: string(in.Parent), HistoryEvents: in.HistoryEvents, Waiting: in.Waiting, Causes: in.Causes, Untaken: in.Untaken, ToCheck: in.ToCheck, Parked: in.Parked,
		Deadline: in.Deadline, OnWorker: in.OnWorker, Workers: in.Workers, EarlierExecutions: in.Earlier,
		Release: in.Release, OtherReleases: in.OtherReleases, ForkOf: in.ForkOf,
	}
	if !in.CancelRequested.IsZero() {
		out.CancelRequest = &cancelJSON{in.CancelRequested, in.CancelReason}
	}
	if !in.Suspended.IsZero() {
		out.Suspension = &suspensionJSON{in.Suspended, in.SuspendReason}
	}
	return out
}

// statusRow prints a row of a status.
type statusRow = func(name, format string, args ...any)

// printStatus lets more add the rows that need other calls.
func printStatus(p *cli.Program, in client.Instance, more ...func(statusRow)) error {
	w := tabwriter.NewWriter(p.Stdout, 0, 0, 2, ' ', 0)
	row := func(name, format string, args ...any) {
		cli.Printf(w, "%s\t%s\n", name, cli.Indented(fmt.Sprintf(format, args...), "\t"))
	}
	row("ID", "%s", in.ID)
	row("Name", "%s", in.Name)
	if in.Version != "" {
		row("Version", "%s", in.Version)
	}
	if in.Release != "" {
		row("Release", "%s", in.Release)
	}
	if len(in.OtherReleases) > 0 {
		row("Other releases", "%s", strings.Join(in.OtherReleases, ", "))
	}
	if in.Queue != "" {
		row("Queue", "%s", flowview.QueueOfRun(in.Queue, in.QueueKey, in.Priority))
	}
	if in.Parent != "" {
		row("Parent", "%s", in.Parent)
	}
	if in.ForkOf != "" {
		row("Fork of", "%s", in.ForkOf)
	}
	row("Status", "%v", in.Status)
	switch {
	case in.OnWorker && in.Status.Ended():
		row("Ran on", "a worker")
	case in.OnWorker:
		row("Runs on", "a worker; connected: %s", cmp.Or(strings.Join(in.Workers, ", "), "none that fits"))
	}
	row("Execution", "%s", in.Execution)
	before := in.Earlier
	if e := in.AsEarlier(); e != nil {
		if before = before[:slices.Index(before, *e)]; e.Next != "" {
			row("Replaced by", "%s, in a %s", e.Next, e.ReplacedBy)
		}
	}
	for _, e := range slices.Backward(before) {
		replaced := ""
		if e.ReplacedBy != "" {
			replaced = fmt.Sprintf(", %v before a %s", e.Status, e.ReplacedBy)
		}
		row("Earlier", "%s, %d events, until %s%s", e.ID, e.Events, cli.ShownTime(e.Ended), replaced)
	}
	row("Created", "%s", cli.ShownTime(in.Created))
	row("Updated", "%s", cli.ShownTime(in.Updated))
	if !in.ScheduledStart.IsZero() {
		row("Starts", "%s", cli.ShownTime(in.ScheduledStart))
	}
	if !in.Deadline.IsZero() {
		row("Deadline", "%s", cli.ShownTime(in.Deadline))
	}
	if !in.CancelRequested.IsZero() {
		row("Cancel requested", "%s%s", cli.ShownTime(in.CancelRequested), cli.Because(in.CancelReason))
	}
	if !in.Suspended.IsZero() {
		row("Suspended", "%s%s", cli.ShownTime(in.Suspended), cli.Because(in.SuspendReason))
	}
	if !in.Completed.IsZero() {
		row("Completed", "%s", cli.ShownTime(in.Completed))
	}
	row("Events", "%d", in.HistoryEvents)
	row("Input", "%s", cli.Shown(in.Input))
	if in.CustomStatus != nil {
		row("Custom status", "%s", cli.Shown(in.CustomStatus))
	}
	if in.Output != nil {
		row("Output", "%s", cli.Shown(in.Output))
	}
	if f := in.Failure; f != nil {
		row("Failure", "%v", reprise.ErrorOf(reprise.JSON, f))
		printOrigins(row, in)
	}
	for _, step := range in.ToCheck {
		if step.More > 0 || step.TaskID == history.NoID {
			row("To check", "%s", step)
		} else {
			row("To check", "%s (#%d)", step, step.TaskID)
		}
		facts := "listed " + cli.ShownTime(step.Time)
		if step.Execution != "" {
			facts += ", execution " + string(step.Execution)
		}
		if step.Key != "" {
			facts += ", idempotency key " + step.Key
		}
		row("", "%s", facts)
	}
	for _, tag := range slices.Sorted(maps.Keys(in.Tags)) {
		row("Tag", "%s=%s", tag, in.Tags[tag])
	}
	for _, add := range more {
		add(row)
	}
	if in.Parked != "" {
		row("Parked", "%s", in.Parked)
	}
	reason, _, _ := strings.Cut(in.Parked, "\n")
	waits, accepts := waitsOf(in)
	for _, waiting := range waits {
		row("Waits for", "%s", strings.TrimSuffix(waiting, ": "+reason)) // the row above says it
	}
	for _, update := range accepts {
		row("Accepts", "%s", update)
	}
	for _, u := range in.Untaken {
		row("Not taken", "%s", u)
	}
	return w.Flush()
}

// printOrigins says which activities have failed, and where code has panicked: the first ten of them.
func printOrigins(row func(name, format string, args ...any), in client.Instance) {
	shown := 0
	for f := range in.Failure.All() {
		if f.Activity == nil && f.Stack == "" {
			continue
		}
		if shown++; shown > 10 {
			return
		}
		if a := f.Activity; a != nil {
			of := ""
			if a.Instance != in.ID {
				of = fmt.Sprintf(" of %s", a.Instance)
			}
			row("Activity", "%s #%d%s, attempt %d", a.Name, a.TaskID, of, a.Attempts)
		}
		if at := innermost(f.Stack); at != "" {
			row("Failed at", "%s", at)
		}
	}
}

// innermost returns the function and the source line at the top of a stack. --output json
// shows the whole stack.
func innermost(stack string) string {
	function, rest, _ := strings.Cut(stack, "\n")
	file, _, _ := strings.Cut(strings.TrimSpace(rest), "\n")
	if file == "" {
		return function
	}
	return fmt.Sprintf("%s (%s)", function, file)
}
