package instances

import (
	"context"
	"encoding/json"
	"errors"
	"io"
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
	cmd := &cobra.Command{
		Use:   "failed-signals",
		Short: "List the signals whose operations have failed",
		Long: `List the recent signals whose operations have failed, with their inputs and errors. They
are kept for 7 days, at most 100 of one entity. "reprise dismiss" deletes them earlier.
With -o json, each line is a signal, with up to 128 KiB of its input.`,
		Example: "  reprise failed-signals\n  reprise failed-signals --prefix @account@ -o json",
		Args:    cobra.NoArgs,
	}
	t.Flags(cmd)
	cmd.Flags().StringVar(&prefix, "prefix", "", "list only those of entities whose ID begins with this `PREFIX`, such as @account@")
	settings.MarkFilters(cmd.Flags(), "prefix")
	cmd.RunE = t.Asks(func(ctx context.Context, c *client.Client, _ []string) error {
		w := tabwriter.NewWriter(p.Stdout, 0, 0, 2, ' ', 0)
		if t.Output != "json" {
			cli.Printf(w, "ENTITY\t%s", failedSignalTitles)
		}
		for f, err := range c.FailedSignals(ctx, history.InstanceID(prefix)) {
			switch {
			case err != nil:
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
	cmd := &cobra.Command{
		Use:   "dismiss [ENTITY]",
		Short: "Delete failed signals that you have dealt with",
		Long: `Delete the failed signals of an entity, or of all entities with a prefix, with their inputs.
Then "reprise now" does not show them any more. The entities do not change.`,
		Example: "  reprise dismiss @account@alice\n  reprise dismiss --prefix @account@",
		Args: func(cmd *cobra.Command, args []string) error {
			switch {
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
	cmd.RunE = t.Asks(func(ctx context.Context, c *client.Client, args []string) error {
		var dismissed int
		var err error
		if len(args) == 1 {
			dismissed, err = dismissOne(ctx, c, cli.EntityID(args[0]))
		} else {
			dismissed, err = dismissAll(ctx, c, history.InstanceID(prefix))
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

// dismissAll is like dismissOne for all entities with a prefix.
func dismissAll(ctx context.Context, c *client.Client, prefix history.InstanceID) (dismissed int, _ error) {
	var last history.InstanceID
	for f, err := range c.FailedSignals(ctx, prefix) {
		if err == nil && f.Entity != last { // it is the newest one of its entity
			last, err = f.Entity, c.DismissFailedSignals(ctx, f.Entity, f.Time)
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

func failedSignalJSON(f history.FailedSignal) failedSignalForm {
	return failedSignalForm{string(f.Entity), f.Operation, f.Time, cli.AsJSON(f.Input), f.InputBytes, f.InputIsCut(), eventjson.FailureOf(f.Failure)}
}
