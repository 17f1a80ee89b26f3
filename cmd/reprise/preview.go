package main

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"text/tabwriter"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
)

// previewOne shows what a change would do to one instance.
func (p *program) previewOne(ctx context.Context, c *client.Client, t *target, id string, change client.Change) error {
	preview, err := c.Preview(ctx, history.InstanceID(id), change)
	if err != nil {
		return err
	}
	return p.showPreview(t, preview)
}

// previewRestart shows what a restart would do. as is the ID of the new instance, if the user has chosen one.
func (p *program) previewRestart(ctx context.Context, c *client.Client, t *target, id, as string, random bool) error {
	chosen := as != "" && as != id
	if chosen {
		switch _, err := c.Status(ctx, history.InstanceID(as)); {
		case err == nil:
			return p.showPreview(t, history.Preview{Refusal: fmt.Sprintf("An instance with the ID %q exists.", as)})
		case !errors.Is(err, client.ErrNotFound):
			return err
		}
	}
	return p.previewOne(ctx, c, t, id, client.Change{Action: history.Restart, NewIDs: chosen || random})
}

// showPreview prints a preview. A refusal is also an error, so that scripts can test the exit code.
func (p *program) showPreview(t *target, preview history.Preview) (err error) {
	if t.output == "json" {
		err = p.printJSON(preview)
	} else {
		err = p.printPreview(preview)
	}
	if err != nil {
		return err
	}
	if preview.Refusal != "" {
		return fmt.Errorf("%w: %s", client.ErrRefused, preview.Refusal)
	}
	p.note("nothing was changed")
	return nil
}

func (p *program) printPreview(preview history.Preview) error {
	w := tabwriter.NewWriter(p.stdout, 0, 0, 2, ' ', 0)
	for _, sentence := range preview.Consequences {
		printf(w, "%s\n", sentence)
	}
	if len(preview.RunsAgain) > 0 {
		printf(w, "\nRUNS AGAIN\tINSTANCE\tTASK\tNOTE\n")
	}
	for _, r := range preview.RunsAgain {
		var notes []string
		if r.MayHaveActed {
			notes = append(notes, "may have acted")
		}
		if r.Conditional {
			notes = append(notes, "if the code calls it again")
		}
		printf(w, "%s\t%s\t%d\t%s\n", r.Activity, r.Instance, r.Task, orDash(strings.Join(notes, "; ")))
	}
	if preview.MoreRunAgain > 0 {
		printf(w, "and %d more\n", preview.MoreRunAgain)
	}
	return w.Flush()
}
