package instances

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/cmd/reprise/internal/cli"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/eventjson"
	"github.com/reprise-run/reprise/timeline"
)

// HistoryCommand returns "reprise history".
func HistoryCommand(p *cli.Program) *cobra.Command {
	var t cli.Target
	var execution, file string
	var page timeline.LineQuery
	cmd := &cobra.Command{
		Use:   "history ID",
		Short: "Show the events in the history of an instance",
		Args:  cli.OneID,
	}
	t.Flags(cmd)
	executionFlag(cmd, &execution)
	cmd.Flags().StringVar(&file, "export", "", "write the history to this `file`, for reprisetest.Replay")
	lineFlags(cmd, &page)
	cmd.RunE = t.Asks(func(ctx context.Context, c *client.Client, args []string) error {
		if page != (timeline.LineQuery{}) {
			if file != "" {
				return cli.Usage("--export is for a whole history; leave out --from, --limit, --match and --failures")
			}
			return orNoExecution(printHistoryLines(ctx, p, c, history.InstanceID(args[0]), history.ExecutionID(execution), page, t.Output == "json"), execution)
		}
		if file != "" {
			if err := t.NeedPayloads("--export"); err != nil {
				return err
			}
			return orNoExecution(exportHistory(ctx, c, history.InstanceID(args[0]), history.ExecutionID(execution), file), execution)
		}
		events, position := cli.JSONArray{To: p.Stdout}, 0
		for e, err := range c.History(ctx, history.InstanceID(args[0]), history.ExecutionID(execution)) {
			position++
			switch {
			case err != nil:
				return orNoExecution(err, execution)
			case t.Output == "json":
				if err := events.Add(newEventJSON(position, e)); err != nil {
					return err
				}
			default:
				if err := printEvent(p, position, e); err != nil {
					return err
				}
			}
		}
		if t.Output == "json" {
			return events.End()
		}
		if err := printUntaken(ctx, p, c, args[0], execution); err != nil {
			return err
		}
		if position == 0 {
			p.Note("%q has no events yet; \"reprise status\" shows what it waits for", args[0])
		}
		return nil
	})
	return cmd
}

func executionFlag(cmd *cobra.Command, execution *string) {
	cmd.Flags().StringVar(execution, "execution", "", "`ID` of the execution (default the current one)")
}

// orNoExecution adds the other cause for which nothing may have been found.
func orNoExecution(err error, execution string) error {
	if errors.Is(err, client.ErrNotFound) && execution != "" {
		return fmt.Errorf("%w, or it has no execution %q; \"reprise status\" lists those that are kept", err, execution)
	}
	return err
}

// printUntaken prints the events that have arrived and that the present execution has not taken. Some
// of them are not in its history yet.
func printUntaken(ctx context.Context, p *cli.Program, c *client.Client, id, execution string) error {
	in, err := c.Status(ctx, history.InstanceID(id))
	if err != nil || execution != "" && history.ExecutionID(execution) != in.Execution {
		return err
	}
	label := "not taken yet"
	if in.Status.Ended() {
		label = "not taken"
	}
	for _, u := range in.Untaken {
		if u.Skipped != "" || u.Replaced {
			continue // the history shows it, or it belongs to another one
		}
		if err := cli.Printf(p.Stdout, "%s: %s\n", label, u); err != nil {
			return err
		}
	}
	return nil
}

// EventJSON is an event for programs. Its type is the name of the event's [history.Kind].
type EventJSON struct {
	// Position is 1 for the first event in the history. Unlike ID, which only decisions have, it
	// names every event.
	Position int            `json:"position"`
	ID       int32          `json:"id"`
	Time     time.Time      `json:"time"`
	Type     string         `json:"type"`
	Fields   map[string]any `json:"fields,omitempty"`
}

func newEventJSON(position int, e history.Event) EventJSON {
	return EventJSON{Position: position, ID: e.ID, Time: e.Time, Type: e.Body.Kind().String(), Fields: eventjson.FieldsOf(e)}
}
