package instances

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"iter"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/cmd/reprise/internal/cli"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/eventjson"
	"github.com/reprise-run/reprise/internal/settings"
)

// FailedSignalsCommand returns "reprise failed-signals".
func FailedSignalsCommand(p *cli.Program) *cobra.Command {
	var t cli.Target
	var prefix string
	var events bool
	cmd := &cobra.Command{
		Use:   "failed-signals",
		Short: "List the signals whose operations have failed",
		Long: `List the recent signals whose operations have failed, with their inputs and errors. They
are kept for 7 days, at most 100 of one entity. "reprise dismiss" deletes them earlier.
With -o json, each line is a signal, with up to 128 KiB of its input.

With --events, it lists the events that found no open run instead. It lacks those between runs
that have old rules, or that use one of Microsoft's SDKs alone.`,
		Example: "  reprise failed-signals\n  reprise failed-signals --prefix @account@ -o json\n  reprise failed-signals --events",
		Args:    cobra.NoArgs,
	}
	t.Flags(cmd)
	cmd.Flags().StringVar(&prefix, "prefix", "", "list only those of entities whose ID begins with this `PREFIX`, such as @account@")
	cmd.Flags().BoolVar(&events, "events", false, "list dropped events instead; --prefix then selects IDs of orchestrations")
	settings.MarkFilters(cmd.Flags(), "prefix")
	cmd.RunE = t.Asks(func(ctx context.Context, c *client.Client, _ []string) error {
		w := tabwriter.NewWriter(p.Stdout, 0, 0, 2, ' ', 0)
		list, titles := c.FailedSignals, "ENTITY\t"+failedSignalTitles
		if events {
			list, titles = c.DroppedEvents, "ID\tDROPPED\tEVENT\tDATA\tREASON\n"
		}
		if t.Output != "json" {
			cli.Printf(w, "%s", titles)
		}
		for f, err := range list(ctx, history.InstanceID(prefix)) {
			switch {
			case err != nil:
			case t.Output == "json" && events:
				err = p.PrintJSONLine(droppedEventForm{string(f.Entity), f.Operation, f.Time, cli.AsJSON(f.Input), f.InputBytes, f.InputIsCut(), f.Failure.Text()})
			case t.Output == "json":
				err = p.PrintJSONLine(failedSignalJSON(f))
			default:
				err = cli.Printf(w, "%s\t%s", f.Entity, failedSignalRow(f))
			}
			if err != nil {
				return errors.Join(w.Flush(), err)
			}
		}
		return w.Flush()
	})
	return cmd
}

// DismissCommand returns "reprise dismiss".
func DismissCommand(p *cli.Program) *cobra.Command {
	var t cli.Target
	var prefix string
	var events bool
	cmd := &cobra.Command{
		Use:   "dismiss [ENTITY]",
		Short: "Delete failed signals that you have dealt with",
		Long: `Delete the failed signals of an entity, or of all entities with a prefix, with their inputs.
Then "reprise now" does not show them any more. The entities do not change.

With --events, it deletes dropped events instead: those for the ID of an orchestration, or for
all IDs with a prefix.`,
		Example: "  reprise dismiss @account@alice\n  reprise dismiss --prefix @account@\n  reprise dismiss --events order-7",
		Args: func(cmd *cobra.Command, args []string) error {
			switch {
			case prefix == "" && events && len(args) != 1:
				return fmt.Errorf("want the ID of one orchestration or --prefix, got %d arguments", len(args))
			case prefix == "" && events:
				return history.ValidateOrchestrationID(history.InstanceID(args[0]))
			case prefix == "":
				return oneEntity(cmd, args)
			case len(args) > 0:
				return errors.New("want the ID of an entity or --prefix, not both")
			}
			return nil
		},
	}
	t.Flags(cmd)
	cmd.Flags().StringVar(&prefix, "prefix", "", "dismiss those of all entities whose ID begins with this `PREFIX`; @ means all")
	cmd.Flags().BoolVar(&events, "events", false, "dismiss dropped events instead")
	cmd.RunE = t.Asks(func(ctx context.Context, c *client.Client, args []string) error {
		var dismissed int
		var err error
		switch {
		case events && len(args) == 1:
			dismissed, err = dismissEvents(ctx, c, history.InstanceID(args[0]))
		case events:
			if prefix == "@" {
				prefix = ""
			}
			dismissed, err = dismissAll(ctx, c.DroppedEvents(ctx, history.InstanceID(prefix)), c.DismissDroppedEvents)
		case len(args) == 1:
			dismissed, err = dismissOne(ctx, c, cli.EntityID(args[0]))
		default:
			dismissed, err = dismissAll(ctx, c.FailedSignals(ctx, history.InstanceID(prefix)), c.DismissFailedSignals)
		}
		switch {
		case err != nil:
			return err
		case t.Output == "json":
			return p.PrintJSON(map[string]int{"dismissed": dismissed})
		}
		return cli.Printf(p.Stdout, "dismissed %d\n", dismissed)
	})
	return cmd
}

// dismissOne returns how many signals of an entity it has dismissed.
func dismissOne(ctx context.Context, c *client.Client, id history.InstanceID) (int, error) {
	e, err := c.DescribeEntity(ctx, id)
	if err != nil || len(e.Failed) == 0 {
		return 0, err
	}
	return len(e.Failed), c.DismissFailedSignals(ctx, id, e.Failed[0].Time)
}

// dismissEvents is like dismissOne for the dropped events of an ID.
func dismissEvents(ctx context.Context, c *client.Client, id history.InstanceID) (int, error) {
	return dismissAll(ctx, func(yield func(history.FailedSignal, error) bool) {
		for f, err := range c.DroppedEvents(ctx, id) {
			if (err != nil || f.Entity == id) && !yield(f, err) {
				return
			}
		}
	}, c.DismissDroppedEvents)
}

// dismissAll is like dismissOne for all of a list.
func dismissAll(ctx context.Context, list iter.Seq2[history.FailedSignal, error], dismiss func(context.Context, history.InstanceID, time.Time) error) (dismissed int, _ error) {
	var last history.InstanceID
	for f, err := range list {
		if err == nil && f.Entity != last { // it is the newest one of its entity
			last, err = f.Entity, dismiss(ctx, f.Entity, f.Time)
		}
		if err != nil {
			return dismissed, err
		}
		dismissed++
	}
	return dismissed, nil
}

const failedSignalTitles cli.Layout = "FAILED\tOPERATION\tINPUT\tERROR\n"

func failedSignalRow(f history.FailedSignal) cli.Layout {
	input := history.Payload(history.Shorten(string(f.Input), 60))
	text := history.Shorten(strings.Join(strings.Fields(f.Failure.Text()), " "), 200)
	return cli.Sprintf("%s\t%s\t%s\t%s\n", cli.ShownTime(f.Time), f.Operation, cli.Shown(input), text)
}

// printFailedSignals prints the failed signals of one entity.
func printFailedSignals(w io.Writer, e history.EntityDetail) {
	if len(e.Failed) == 0 {
		return
	}
	cli.Printf(w, "\n%s", failedSignalTitles)
	for _, f := range e.Failed {
		cli.Printf(w, "%s", failedSignalRow(f))
	}
	if more := e.FailedCount - int64(len(e.Failed)); more > 0 {
		cli.Printf(w, "and %d older ones that are not kept\n", more)
	}
}

// failedSignalForm is a failed signal for programs.
type failedSignalForm struct {
	EntityID   string           `json:"entityId"`
	Operation  string           `json:"operation"`
	Time       time.Time        `json:"time"`
	Input      json.RawMessage  `json:"input"`
	InputBytes int              `json:"inputBytes"`
	InputCut   bool             `json:"inputCut,omitempty"`
	Failure    *cli.FailureJSON `json:"failure"`
}

// droppedEventForm is a dropped event for programs.
type droppedEventForm struct {
	InstanceID string          `json:"instanceId"`
	Name       string          `json:"name"`
	Time       time.Time       `json:"time"`
	Input      json.RawMessage `json:"input"`
	InputBytes int             `json:"inputBytes"`
	InputCut   bool            `json:"inputCut,omitempty"`
	Reason     string          `json:"reason"`
}

func failedSignalJSON(f history.FailedSignal) failedSignalForm {
	return failedSignalForm{string(f.Entity), f.Operation, f.Time, cli.AsJSON(f.Input), f.InputBytes, f.InputIsCut(), eventjson.FailureOf(f.Failure)}
}
