package outbox

import (
	"context"
	"sync"
	"time"

	"github.com/reprise-run/reprise/internal/chans"
)

const (
	// maxDeliveries is for how many instances a line has rows in flight.
	maxDeliveries = 32
	// maxBytes bounds the messages of those rows. The last one may exceed it.
	maxBytes = 32 << 20
	// gatherTime is how long a delivery that has ended waits for others, to share their transaction.
	gatherTime = 5 * time.Millisecond
	// An attempt has attemptTimeout for the cluster, and recordTimeout to write its outcome.
	attemptTimeout, recordTimeout = 10 * time.Second, 5 * time.Second
	// firstTimeout replaces attemptTimeout for the first attempt, which holds a place for new rows.
	firstTimeout = 2 * time.Second
	// statementTimeout ends a transaction on a connection that the database has left.
	statementTimeout = 30 * time.Second
	// failureRest is how long a failed attempt keeps its place. It limits the load on the database in an outage.
	failureRest = 100 * time.Millisecond
	// maintainEvery is how often a relay looks for what others have done to the table.
	maintainEvery = 10 * time.Second
)

// Relay delivers rows until ctx is done. Run it on every copy of the service. It uses one connection at a time, and
// none while it waits for the cluster. It logs the errors of the database and of the cluster, and tries again.
//
// A long backlog puts load on the database, because the relay reads all of it to find rows that it has missed, with
// pauses of up to 30 seconds. See also the index of [Outbox.Schema].
func (b *Outbox) Relay(ctx context.Context) {
	next := b.maintainOnce(ctx) // first, so that nothing overtakes the rows that it takes back
	// Rows that have failed get places of their own, so that they cannot hold up new ones.
	var lines sync.WaitGroup
	lines.Go(func() { b.newLine(untried).run(ctx, b.wake) })
	lines.Go(func() { b.newLine(tried).run(ctx, nil) })
	for {
		select {
		case <-ctx.Done():
			lines.Wait()
			return
		case <-b.lost:
		case <-next:
		}
		next = b.maintainOnce(ctx)
	}
}

// maintainOnce looks after the table and its kept rows, and says when to do it again.
func (b *Outbox) maintainOnce(ctx context.Context) <-chan time.Time {
	b.report(ctx, b.maintain(ctx))
	if err := b.follow(ctx); err == nil {
		b.report(ctx, b.forgetKept(ctx))
	} else if ctx.Err() == nil {
		b.log.Warn("failed to check whether the cluster was restored", "table", b.table, "error", err)
		chans.Sleep(ctx, b.poll)
	}
	return time.After(maintainEvery)
}

// maintain catches up with what others have done to the table.
func (b *Outbox) maintain(ctx context.Context) error {
	if err := b.takeTurn(ctx, false, session.findIndex); err != nil {
		return err
	}
	return b.takeBack(ctx)
}

// The conditions for the two kinds of rows.
const untried, tried = `attempts = 0`, `attempts > 0`

// line delivers the rows of one kind, and those that have waited for them. It belongs to one goroutine.
type line struct {
	*Outbox
	search
	to            *target // for which the search has found its rows
	places, bytes int     // what is free
	ends          chan *delivery
	ended         []*delivery // their outcomes are not recorded yet
}

func (b *Outbox) newLine(kind string) *line {
	return &line{Outbox: b, search: search{kind: kind}, to: b.target.Load(), places: maxDeliveries, bytes: maxBytes, ends: make(chan *delivery, maxDeliveries)}
}

func (l *line) run(ctx context.Context, wake <-chan struct{}) {
	poll := time.NewTicker(l.poll)
	defer poll.Stop()
	always := make(chan struct{})
	close(always)
	for l.asked = true; ctx.Err() == nil; {
		l.report(ctx, l.round(ctx))
		var more chan struct{}
		if l.hasWork() {
			more = always
		}
		select {
		case <-ctx.Done():
		case <-more:
		case <-wake:
			l.asked = true
		case <-poll.C:
			l.asked = true
		case d := <-l.ends:
			l.end(d)
			l.gather(time.After(gatherTime))
		}
	}
	// A relay that stops still records the outcomes, so that others need not wait for its claims to end.
	if l.gather(nil); len(l.ended) > 0 {
		last, cancel := context.WithTimeout(context.WithoutCancel(ctx), recordTimeout)
		defer cancel()
		l.found = nil
		if err := l.write(last); err != nil {
			l.log.Error("failed to record the last deliveries", "table", l.table, "error", err)
		}
	}
}

func (l *line) hasRoom() bool { return l.places > 0 && l.bytes > 0 }

func (l *line) hasWork() bool {
	return len(l.ended) > 0 || l.hasRoom() && (len(l.found) > 0 || l.unfinished())
}

func (l *line) end(d *delivery) {
	l.ended, l.places, l.bytes = append(l.ended, d), l.places+1, l.bytes+d.bytes
}

// gather waits for the deliveries in flight, until the limit.
func (l *line) gather(limit <-chan time.Time) {
	for l.places < maxDeliveries {
		select {
		case d := <-l.ends:
			l.end(d)
		case <-limit:
			return
		}
	}
}

// round searches in one transaction, and writes in another. So SQLite is not locked during a search.
func (l *line) round(ctx context.Context) error {
	if !l.hasWork() {
		return nil
	}
	to := l.target.Load()
	if to.cluster != l.to.cluster { // older rows may wait again
		l.search = search{kind: l.kind, asked: true}
	}
	l.to = to
	var gone []int64
	for _, d := range l.ended {
		gone = append(gone, d.awaited()...)
	}
	advanced := l.search
	if err := l.takeTurn(ctx, false, func(s session) error { return advanced.advance(s, gone) }); err != nil {
		return err
	}
	if l.search = advanced; len(l.ended) == 0 && len(l.found) == 0 {
		return nil
	}
	return l.write(ctx)
}

// write records the deliveries that have ended, and begins new ones.
func (l *line) write(ctx context.Context) error {
	var begun []*delivery
	var left []int64
	err := l.takeTurn(ctx, true, func(s session) (err error) {
		if err = s.record(l.ended); err == nil {
			begun, left, err = s.claim(l.found, l.places, l.bytes)
		}
		return err
	})
	if err != nil {
		return err
	}
	l.asked = l.asked || len(l.ended) > 0 && len(l.next) == 0 // a row may have come to wait for them after the search
	l.ended, l.found = nil, left
	for _, d := range begun {
		d.to, l.places, l.bytes = l.to, l.places-1, l.bytes-d.bytes
		go func() {
			l.deliver(ctx, d)
			l.ends <- d
		}()
	}
	return nil
}

// deliver sends rows in order, until one fails or their claim could end.
func (b *Outbox) deliver(ctx context.Context, d *delivery) {
	for began := time.Now(); d.arrived < len(d.rows) && (d.arrived == 0 || time.Since(began) < b.firstTimeout); d.arrived++ {
		c, timeout := d.rows[d.arrived], attemptTimeout
		if c.attempts == 1 {
			timeout = b.firstTimeout
		}
		if d.failure = d.to.unknown; d.failure != nil {
			chans.Signal(b.lost)
		} else {
			limited, cancel := context.WithTimeout(ctx, timeout)
			c.receipt.Cluster = d.to.cluster
			d.failure = b.client.Deliver(limited, c.request, c.receipt)
			cancel()
		}
		if d.failure != nil {
			b.judge(ctx, d, c)
			return
		}
	}
}

// report logs an error of the database, and rests.
func (b *Outbox) report(ctx context.Context, err error) {
	if err != nil && ctx.Err() == nil {
		b.log.Error("failed to use the outbox table", "table", b.table, "error", err)
		chans.Sleep(ctx, b.poll)
	}
}
