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
	err := untilEncoded(ctx, func() error {
		_, err := outbox.Run(ctx, o.box, alone, invoices, o.name, client.WithID(o.currentRoot()))
		return err
	})
	for _, s := range o.program.Steps {
		if o.box.Wake(); err == nil && pause(ctx, lag/3) {
			err = untilEncoded(ctx, func() error { return outbox.Raise(ctx, o.box, alone, o.currentRoot(), invoice, s.Path) })
		}
	}
	return err
}

// untilEncoded repeats a call while the caller's own codec fails. Such a call has written no row.
func untilEncoded(ctx context.Context, call func() error) error {
	for {
		if err := call(); !errors.Is(err, errNoKey) || !pause(ctx, lag/3) {
			return err
		}
	}
}

// retryRefused retries the invoices that the lost cluster has refused, if an operator ends the run. The restore
// may have undone that end. Any other refusal stays, so that its invoice is missed.
func (o *order) retryRefused(ctx context.Context) (err error) {
	for _, row := range o.refused {
		if row.Instance != o.currentRoot() {
			continue
		}
		o.note("the lost cluster has refused row %d: %s", row.ID, row.Reason)
		if o.program.has(Cancel, Terminate) && row.Name == invoice.Name() {
			err = errors.Join(err, o.box.Retry(ctx, row.ID))
		}
	}
	return err
}

// playInvoices sends all invoices. After the restore, the caller does not know what was lost, and sends the order and
// all invoices again, the newest first. A caller with an outbox leaves that to its relay, and looks only at refused rows.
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
		err = cmp.Or(err, ctx.Err(), o.retryRefused(ctx))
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
