package instances

import (
	"context"
	"errors"
	"fmt"
	"text/tabwriter"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/cmd/reprise/internal/cli"
	"github.com/reprise-run/reprise/history"
)

// previewOne shows what a change would do to one instance.
func previewOne(ctx context.Context, p *cli.Program, c *client.Client, t *cli.Target, id string, change client.Change) error {
	preview, err := c.Preview(ctx, history.InstanceID(id), change)
	if err != nil {
		return err
	}
	return showPreview(p, t, preview)
}

// showPreview prints a preview. A refusal is also an error, so that scripts can test the exit code.
func showPreview(p *cli.Program, t *cli.Target, preview history.Preview) error {
	return showPreviewWith(p, t, "", preview, "")
}

// showPreviewWith is showPreview for the plan of an instance, with advice below the text.
func showPreviewWith(p *cli.Program, t *cli.Target, id history.InstanceID, preview history.Preview, advice cli.Layout) (err error) {
	if t.Output == "json" {
		err = p.PrintJSON(preview)
	} else {
		err = errors.Join(printPreview(p, id, preview), cli.Printf(p.Stdout, "%s", advice))
	}
	if err != nil {
		return err
	}
	if preview.Refusal != "" {
		return fmt.Errorf("%w: %s", client.ErrRefused, preview.Refusal)
	}
	p.Note("nothing was changed")
	return nil
}

func printPreview(p *cli.Program, id history.InstanceID, preview history.Preview) error {
	w := tabwriter.NewWriter(p.Stdout, 0, 0, 2, ' ', 0)
	if preview.ShortRefusal != "" {
		cli.Printf(w, "%s\n", preview.ShortRefusal)
	}
	for _, sentence := range preview.Consequences {
		cli.Printf(w, "%s\n", sentence)
	}
	cli.Printf(w, "%s", planText(id, preview.Plan))
	return w.Flush()
}
