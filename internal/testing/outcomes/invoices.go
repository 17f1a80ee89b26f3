//go:build long

package outcomes

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/outbox"
)

var (
	invoices = reprise.NewOrchestrator[string, none]("invoices")
	invoice  = reprise.NewEvent[string]("invoice")
)

// invoices pays each of its steps when it first hears of it.
func (c code) invoices(o *reprise.Orchestration, name string) error {
	steps, paid := c.order(name).steps, report{}
	for len(paid) < len(steps) {
		path, err := invoice.Await(o)
		if err == nil && paid[path] == nil {
			err = c.pay(o, steps[path], paid)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// commitInvoices writes the order and its invoices to the outbox.
func (o *order) commitInvoices(ctx context.Context) error {
	alone := struct{ outbox.Tx }{o.db} // it commits each row
	_, err := outbox.Run(ctx, o.box, alone, invoices, o.name, client.WithID(o.currentRoot()))
	for _, s := range o.program.Steps {
		if o.box.Wake(); err == nil && pause(ctx, lag/3) {
			err = outbox.Raise(ctx, o.box, alone, o.currentRoot(), invoice, s.Path)
		}
	}
	return err
}

// playInvoices sends all invoices. After the restore, the caller does not know what was lost, and sends the order and
// all invoices again, the newest first. A caller with an outbox leaves that to its relay.
func (o *order) playInvoices(ctx context.Context, e *evidence) error {
	byOutbox := o.program.has(ByOutbox)
	send := func(steps []Step) error {
		_, err := client.Run(ctx, o.client, invoices, o.name, client.StartOnce(o.currentRoot()))
		for _, s := range steps {
			if err == nil && pause(ctx, lag/3) {
				o.tolerate("raise "+s.Path, client.Raise(ctx, o.client, o.currentRoot(), invoice, s.Path))
			}
		}
		return err
	}
	var err error
	if byOutbox {
		err = o.commitInvoices(ctx)
	} else {
		err = send(o.program.Steps)
	}
	o.beforeRestore.Done()
	<-o.restored
	o.note("the backup is restored")
	if in, problem := o.client.Status(ctx, o.currentRoot()); problem == nil && in.Status == history.Suspended { // since the backup
		o.tolerate("resume", o.client.Resume(ctx, o.currentRoot(), ""))
	}
	if byOutbox {
		for err == nil && pause(ctx, lag) { // the run may not exist yet
			if _, problem := o.client.Status(ctx, o.currentRoot()); problem == nil {
				break
			}
		}
		err = cmp.Or(err, ctx.Err())
	} else {
		again := slices.Clone(o.program.Steps)
		slices.Reverse(again)
		err = errors.Join(err, send(again))
	}
	if err == nil {
		o.settle(e, func(j judge) {
			if positionKeys.excuses(slices.Contains(o.with, OldRules)) {
				j.sceneEnds(nil)
			} else {
				j.payments()
			}
		})
	}
	return err
}
