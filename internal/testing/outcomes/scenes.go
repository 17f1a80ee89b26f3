//go:build long

package outcomes

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/outbox"
)

type none = reprise.None

var (
	// courier and dispatch send the steps whose paths they get.
	courier    = reprise.NewOrchestrator[[]string, none]("courier")
	dispatcher = reprise.NewEntity[int]("dispatcher")
	dispatch   = reprise.NewOperation[[]string, none](dispatcher, "dispatch")

	errRowRefused = fmt.Errorf("%w: a row of the outbox", client.ErrRefused)
)

// sending is what a caller knows of a step that it has sent.
type sending struct {
	Step
	index int
	batch int     // neighbours with one sender leave together
	by    Feature // empty for a client
	reply receipt
	err   error
	// It counts from some moment between these two. A start time is the first one.
	from, to time.Time
	purged   bool // its run is deleted, with its reply and its untaken events
}

// answered reports whether the sender hears what has become of the step.
func (s sending) answered() bool { return s.by != ByParent && s.by != ByEntity }

// before reports whether the cluster must count s as the earlier one.
func (s sending) before(t sending) bool {
	if s.has(Timed) || t.has(Timed) {
		return s.answered() && s.to.Before(t.from)
	}
	return s.index < t.index && (s.answered() || s.batch == t.batch || s.by == ByEntity && t.by == ByEntity)
}

func (c code) bindScenes(r *reprise.Registry) {
	reprise.Bind(r, chat, reprise.NoOutput(c.chat))
	reprise.Bind(r, linger, func(context.Context, none) (none, error) { time.Sleep(lag / 5); return none{}, nil }) // makes a last turn long
	reprise.Bind(r, save, func(context.Context, none) (none, error) { time.Sleep(lag / 2); return none{}, nil })
	c.bindContenders(r)
	reprise.Bind(r, limited, reprise.NoOutput(c.limited))
	reprise.Bind(r, feed, reprise.NoOutput(c.feed))
	reprise.Bind(r, ballot, reprise.NoOutput(c.ballot))
	reprise.Bind(r, transfer, reprise.NoOutput(c.transfer))
	reprise.Bind(r, rush, reprise.NoOutput(c.rush))
	reprise.Bind(r, payroll, reprise.NoOutput(c.payroll))
	reprise.Bind(r, payout, payOut)
	reprise.Bind(r, batched, c.batched)
	reprise.Bind(r, listCalls, c.listCalls)
	reprise.Bind(r, actInChild, func(o *reprise.Orchestration, in call) (receipt, error) { return act.Call(o, in) })
	reprise.Bind(r, invoices, reprise.NoOutput(c.invoices))
	reprise.Bind(r, dues, reprise.NoOutput(c.dues))
	reprise.Bind(r, remind, c.remind)
	reprise.Bind(r, billing, c.bill)
	reprise.Bind(r, lastBilled, c.trial.lastBilled)
	reprise.Bind(r, write, c.write)
	reprise.Bind(r, holder, hold)
	reprise.Bind(r, courier, func(o *reprise.Orchestration, paths []string) (none, error) {
		children, err := c.forward(o, paths)
		for _, child := range children {
			_, _ = child.Await(o) // the judge reads its status
		}
		return none{}, err
	})
	reprise.Bind(r, dispatch, func(e *reprise.EntityContext, _ *int, paths []string) (none, error) {
		_, err := c.forward(e, paths)
		return none{}, err
	})
}

// play runs a scene, and has it judged.
func (o *order) play(e *evidence) {
	for _, f := range append(features{o.program.Scene}, o.program.With...) {
		o.meet(f)
	}
	ctx, cancel := context.WithTimeout(o.ctx, o.patience)
	defer cancel()
	scenes := map[Feature]func(context.Context, *evidence) error{
		Chat: o.playChat, Line: o.playLine, Rates: o.playRates, Feed: o.playFeed, Session: o.playSession,
		Ballot: o.playBallot, Transfers: o.playTransfers, Rush: o.playRush, Billing: o.playBilling,
		Payroll: o.playPayroll, Invoices: o.playInvoices, Dues: o.playDues, Batched: batchScene{o}.play,
	}
	if err := scenes[o.program.Scene](ctx, e); err != nil {
		o.complain(callsSucceed, "%v", err)
	}
}

// settle waits for the end and applies rules. No caller sees a message between two partitions, so it gives those time
// before it complains.
func (o *order) settle(e *evidence, rules func(judge)) {
	doubt := false
	if o.sound() && o.await() && o.gather(e) {
		rules(judge{e, func(Rule, string, ...any) { doubt = true }})
	}
	if doubt && pause(o.ctx, 5*downtime) && o.await() && o.gather(e) {
		rules(judge{e, o.complain})
	}
}

// instanceOf returns the instance at which the fates of a step are aimed.
func (o *order) instanceOf(path string) reprise.InstanceID {
	if slices.Contains(features{Line, Rates, Transfers, Rush}, o.program.Scene) {
		return reprise.InstanceID(path)
	}
	if id, ok := o.scheduled.Load(path); ok {
		return id.(reprise.InstanceID)
	}
	return o.currentRoot()
}

// repairFirst applies the repairs to the run of the first step.
func (o *order) repairFirst(ctx context.Context, e *evidence) {
	id := o.instanceOf(o.program.Steps[0].Path)
	for i, r := range o.program.Then {
		o.ledger.setLife(1)
		in, err := o.client.Status(ctx, id)
		if as := reprise.InstanceID(fmt.Sprint(id, "f", i)); err == nil && r.Do == Fork {
			o.enrol(as, nil)
			err = fork(ctx, o.client, id, max(1, int(in.HistoryEvents-1)*(10-r.Back)/10), as, choices[Fork].AllowRepeats())
		} else if err == nil {
			err = o.rewind(id, r, choices[r.Do])
		}
		if o.tolerate(string(r.Do), err); err == nil {
			o.meet(r.Do)
			e.repairs = append(e.repairs, r.Do)
		}
	}
}

func (o *order) senderOf(s Step) Feature {
	for _, f := range slices.Concat(s.With, o.program.With) {
		if !s.has(RunAndUpdate, TakenID) && (f == ByOutbox || !s.has(Repeated, Signal, Timed) && (f == ByParent || f == ByEntity && s.Do != RunAndRaise)) {
			return f
		}
	}
	return ""
}

// sendSteps sends all steps in order. Before each batch, it calls wait with the first step.
func (o *order) sendSteps(ctx context.Context, e *evidence, wait func(Step)) error {
	for steps := o.program.Steps; len(e.sent) < len(steps); {
		first := len(e.sent)
		by := o.senderOf(steps[first])
		wait(steps[first])
		for i, s := range steps[first:] {
			// A refused row names only its instance, so the rows of a chat go one by one.
			if i > 0 && (by == "" || by != o.senderOf(s) || s.has(AtEnd, AfterEnd) || by == ByOutbox && o.program.Scene == Chat) {
				break
			}
			from := time.Now()
			if s.has(Timed) {
				from = from.Add(lag / 8 << ((o.program.Number + 3*len(e.sent)) % 5))
			}
			e.sent = append(e.sent, sending{Step: s, index: first + i, batch: first, by: by, from: from, to: from})
			if by != "" {
				o.purgeLater(ctx, s)
			}
			if p := o.processOf(o.nodes[(o.program.Number+first)%nodeCount]); p != nil {
				code{o.trial, p}.at(Sent, s.Path)
			}
		}
		if err := o.sendBatch(ctx, e.sent[first:]); err != nil {
			return err
		}
		if by == "" { // not earlier: after a purge, a client's retry is a new start
			o.purgeLater(ctx, steps[first])
		}
		o.repeat(ctx, e.sent[first])
	}
	return nil
}

func (o *order) sendBatch(ctx context.Context, batch []sending) (err error) {
	var paths []string
	for _, s := range batch {
		paths = append(paths, s.Path)
	}
	o.note("sending %v", paths)
	switch first := &batch[0]; first.by {
	case ByParent:
		id := reprise.InstanceID(first.Path + "-parent")
		o.enrol(id, nil)
		_, err = client.Run(ctx, o.client, courier, paths, client.WithID(id))
	case ByEntity:
		_, err = client.CallEntity(ctx, o.client, dispatcher.Key(o.name), dispatch, paths)
	case ByOutbox:
		err = o.sendRows(ctx, batch)
	default:
		first.reply, first.err = o.call(ctx, *first)
	}
	for i, s := range batch {
		if now := time.Now(); now.After(s.to) {
			batch[i].to = now
		}
		o.tolerate(fmt.Sprint("sent ", s.Path, " ", s.by, s.reply), s.err)
	}
	return err
}

// startOf returns what a step starts. The input of a run is its ID.
func (o *order) startOf(s sending) (reprise.Orchestrator[string, none], string, []client.StartOption) {
	if o.program.Scene == Line {
		id := reprise.InstanceID(s.Path)
		if s.has(TakenID) {
			id = reprise.InstanceID(o.name)
		}
		opts := []client.StartOption{client.WithID(id)}
		if !o.program.has(Declared) {
			opts = append(opts, client.InQueue(lineOf(o.program), o.name), client.WithPriority(int(s.priority())))
		}
		if s.has(Timed) {
			opts = append(opts, client.WithStartAt(s.from))
		}
		return o.contenderFor(s.Step), s.Path, opts
	}
	opts := []client.StartOption{client.WithID(reprise.InstanceID(o.name)), client.ReplaceExisting(history.Completed)}
	if o.program.has(Queued) {
		opts = append(opts, client.InQueue(lineOf(o.program), o.name))
	}
	return chat, o.name, opts
}

func clientFor(c *client.Client, s Step) *client.Client {
	if s.has(Repeated) {
		return c.WithMessageID(s.Path)
	}
	return c
}

// call sends a step as a client.
func (o *order) call(ctx context.Context, s sending) (reply receipt, err error) {
	c := clientFor(o.client, s.Step)
	switch d, in, opts := o.startOf(s); s.Do {
	case Start:
		_, err = client.Run(ctx, c, d, in, opts...)
	case RunAndRaise:
		_, err = client.RunAndRaise(ctx, c, d, in, said, s.Path, opts...)
	case RunAndUpdate:
		_, reply, err = client.RunAndUpdate(ctx, c, d, in, asked, s.Path, opts...)
	case Raise:
		err = client.Raise(ctx, c, reprise.InstanceID(in), said, s.Path)
	case Signal:
		err = client.Signal(ctx, c, accountOf(s.Path), operationOf[profile2](Signal), entry{Path: s.Path})
	}
	return reply, err
}

// commitRow writes a step to the outbox, in a transaction of its own.
func (o *order) commitRow(ctx context.Context, s sending) (err error) {
	c, row := clientFor(o.client, s.Step), client.Prepared{}
	switch d, in, opts := o.startOf(s); s.Do {
	case Start:
		row, err = client.PrepareRun(ctx, c, d, in, opts...)
	case RunAndRaise:
		row, err = client.PrepareRunAndRaise(ctx, c, d, in, said, s.Path, opts...)
	case Raise:
		row, err = client.PrepareRaise(ctx, c, reprise.InstanceID(in), said, s.Path)
	case Signal:
		row, err = client.PrepareSignal(ctx, c, accountOf(s.Path), operationOf[profile2](Signal), entry{Path: s.Path})
	}
	if err != nil {
		return err
	}
	tx, err := o.db.BeginTx(ctx, nil)
	if err != nil {
		return err
	}
	return errors.Join(o.box.Add(ctx, tx, row), tx.Commit())
}

// sendRows commits the rows in sequence, and waits until each is delivered or refused.
func (o *order) sendRows(ctx context.Context, batch []sending) error {
	const all = 1000
	for _, s := range batch {
		if err := o.commitRow(ctx, s); err != nil {
			return err
		}
	}
	o.box.Wake()
	if o.program.has(RelayDies) && !o.relayDied.Swap(true) && pause(ctx, time.Duration(1+o.program.Number%7)*time.Millisecond) {
		o.note("the relay dies")
		o.relayDies <- struct{}{}
	}
	indexOf := func(r outbox.Row) int {
		return slices.IndexFunc(batch, func(s sending) bool {
			return r.Instance == o.instanceOf(s.Path) || r.Instance == accountOf(s.Path).ID()
		})
	}
	for wait := lag / 20; pause(ctx, wait); wait = min(2*wait, lag) {
		if rows, err := o.box.Waiting(ctx, 0, all); err != nil {
			return err
		} else if !slices.ContainsFunc(rows, func(r outbox.Row) bool { return indexOf(r) >= 0 }) {
			break
		}
	}
	rows, err := o.box.Refused(ctx, 0, all)
	for _, r := range rows {
		if i := indexOf(r); i >= 0 {
			batch[i].err, err = fmt.Errorf("%w: %s", errRowRefused, r.Reason), cmp.Or(err, o.box.Discard(ctx, r.ID))
		}
	}
	return err
}

// forward sends steps as an orchestration or an entity.
func (c code) forward(from reprise.Sender, paths []string) (children []reprise.Future[none], err error) {
	o := c.order(paths[0])
	for _, path := range paths {
		s := o.steps[path]
		d, in, _ := o.startOf(sending{Step: s})
		opts := []reprise.ChildOption{reprise.ChildID(reprise.InstanceID(in))}
		if o.program.has(Line, Queued) && !o.program.has(Declared) {
			opts = append(opts, reprise.InQueue(lineOf(o.program), o.name), reprise.Priority(s.priority()))
		}
		switch parent, ok := from.(*reprise.Orchestration); {
		case s.Do == Raise:
			err = said.Send(from, reprise.InstanceID(in), path)
		case s.Do == RunAndRaise:
			if o.program.reopens() {
				opts = append(opts, reprise.ReplaceCompleted())
			}
			err = reprise.StartAndSend(parent, d, in, said, path, opts...)
		case !ok:
			_, err = d.StartDetached(from, in, opts...)
		case s.has(Retry) && !s.has(Down):
			children = append(children, d.Start(parent, in, append(opts, retries(s))...))
		default:
			children = append(children, d.Start(parent, in, opts...))
		}
		if err != nil {
			return nil, err
		}
	}
	return children, nil
}

// show leaves a report as the custom status.
func (r report) show(o *reprise.Orchestration) error {
	text, err := json.Marshal(r)
	return cmp.Or(err, o.SetCustomStatus(reprise.Raw(text)))
}

// sceneEnds checks that each run has completed, unless a service or an operator was against it, and that only
// crashes have cut activities off.
func (j judge) sceneEnds(also func(run) bool) {
	for _, q := range j.requests {
		if _, crashed := j.endOf(q); errors.Is(q.err, errDead) && !crashed {
			j.complain(stopWaits, "%s has stopped during a request of %s", q.host, q.instance)
		}
	}
	for _, r := range j.runs {
		err := reprise.ErrorOf(reprise.JSON, r.Failure)
		if r.Status != history.Completed && !errors.Is(err, errRefused) && (also == nil || !also(r)) &&
			!(r.Status == history.Canceled && slices.Contains(j.met, Cancel)) && !(r.Status == history.Terminated && slices.Contains(j.met, Terminate)) {
			j.complain(errorIsAskedFor, "%s is %v: %v", r.ID, r.Status, err)
		}
	}
}

// canceledWhileBusy reports whether a run has failed with the real outcome of a call, whose retry was canceled.
func (j judge) canceledWhileBusy(r run) bool {
	return mayHaveTodaysRules(j.met) && overlap(j.met, features{Cancel, Deadline}) && errors.Is(reprise.ErrorOf(reprise.JSON, r.Failure), errBusy)
}
