//go:build long

package outcomes

import (
	"context"
	"errors"
	"slices"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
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

// playInvoices sends all invoices. After the restore, the caller does not know what was lost, and sends the order and
// all invoices again, the newest first.
func (o *order) playInvoices(ctx context.Context, e *evidence) error {
	send := func(steps []Step) error {
		_, err := client.Run(ctx, o.client, invoices, o.name, client.StartOnce(o.currentRoot()))
		for _, s := range steps {
			if err == nil && pause(ctx, lag/3) {
				o.tolerate("raise "+s.Path, client.Raise(ctx, o.client, o.currentRoot(), invoice, s.Path))
			}
		}
		return err
	}
	err := send(o.program.Steps)
	o.beforeRestore.Done()
	<-o.restored
	o.note("the backup is restored")
	if in, problem := o.client.Status(ctx, o.currentRoot()); problem == nil && in.Status == history.Suspended { // since the backup
		o.tolerate("resume", o.client.Resume(ctx, o.currentRoot(), ""))
	}
	again := slices.Clone(o.program.Steps)
	slices.Reverse(again)
	if err = errors.Join(err, send(again)); err == nil {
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
