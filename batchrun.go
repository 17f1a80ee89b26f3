package reprise

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/reprise-run/reprise/engine"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/batches"
	"github.com/reprise-run/reprise/internal/builtin"
)

// The run of a batch lists the items, and hands them to parts, together with slots of the limit; see batchpart.go. It
// continues as new while parts run, and the next execution adopts them. So neither a slow item nor a long list costs
// more than its own share.

var batchRetries = Event[None]{event{batches.RetryEvent, fmt.Sprintf("event %q", batches.RetryEvent)}}

func batchOf(lister string) Orchestrator[batchState, BatchReport] {
	return NewOrchestrator[batchState, BatchReport](builtin.BatchOf(lister))
}

const (
	// spreadParts is over how many parts the limit is divided at least, so that one runs while the next begins. More would
	// cost more commits, because only the items of one partition share them.
	spreadParts = 2
	// maxRounds bounds the items of a part for each of its slots.
	maxRounds = 64
	// maxPartBytes bounds the items of a part, and maxWaitingBytes those that wait when the next page is listed.
	// maxLentBytes bounds those that all parts may give back, which the batch keeps until then.
	maxPartBytes, maxWaitingBytes, maxLentBytes = 1 << 20, 2 << 20, 8 << 20
	// maxAside is how many items may be set aside while others wait. More mean an outage, which the batch waits out.
	maxAside = 1000
	// upgradePoll is how often a batch looks whether the cluster can run it.
	upgradePoll = 10 * time.Second
)

// batchState is the input of each execution of a batch.
type batchState struct {
	Progress batches.Progress `json:"progress"`
	Lister   storedStep       `json:"lister"`
	Step     storedStep       `json:"step"`
	Seed     string           `json:"seed,omitempty"`

	// FirstCursor and SecondCursor show a list that begins again, also if a cursor only means the same as the first.
	FirstCursor  json.RawMessage `json:"firstCursor,omitempty"`
	SecondCursor json.RawMessage `json:"secondCursor,omitempty"`
	Cursor       json.RawMessage `json:"cursor,omitempty"`
	Waiting      []itemRange     `json:"waiting,omitempty"`
	Sorted       batches.Sorted  `json:"sorted,omitzero"`
	// Rounds is how many items a part gets for each slot. It follows from how long they take.
	Rounds int `json:"rounds,omitempty"`

	// Open parts run. Those in Aside have ended with items that are set aside, and those in Failed only with failed ones.
	// Those in Again wait for slots to try all these again.
	Open   []*partState   `json:"open,omitempty"`
	Aside  []*partState   `json:"aside,omitempty"`
	Failed []*partState   `json:"failed,omitempty"`
	Again  []*partState   `json:"again,omitempty"`
	Undone history.Undone `json:"undone,omitempty"` // for those
	// NewFailures counts the failed items that no retry has had yet. Only they stop the batch, so that items beyond
	// repair do not keep it from the rest of its list.
	NewFailures int64 `json:"newFailures,omitempty"`
	// ItemError and ListError are texts for people.
	ItemError string `json:"itemError,omitempty"`
	ListError string `json:"listError,omitempty"`
}

// partState is what a batch knows of a part.
type partState struct {
	partReport
	// Given is how many slots it has got, and Excused how many of its items had failed before its last retry.
	Given   int `json:"given"`
	Excused int `json:"excused,omitempty"`
	// Lent are its last items, as long as it may give them back.
	Lent itemRange `json:"lent,omitzero"`

	future *future
}

type batch struct {
	dispatcher
	batchState
	lister *activity

	listing                    bool
	waitingItems, waitingBytes int
	free                       int // slots
	linger                     alarm
	open                       map[InstanceID]*partState
}

func runBatchExecution(o *Orchestration, s batchState) (_ BatchReport, err error) {
	if !o.h.Keys().HasSeed() { // nodes of release 0.6 can adopt no parts, so it waits for the end of the upgrade
		if err := o.Sleep(upgradePoll); err != nil {
			return BatchReport{}, err
		}
		return BatchReport{}, batchOf(s.Lister.Name).ContinueAsNew(o, s)
	}
	b := &batch{dispatcher: dispatcher{o: o}, batchState: s, free: s.Progress.Limit, open: map[InstanceID]*partState{}}
	if b.lister, err = s.Lister.activity(o.registry); err != nil {
		return BatchReport{}, err
	}
	b.resume()
	for retry := true; retry && err == nil; {
		if err = b.run(); err != nil {
			break
		}
		if b.Progress.Failed+b.Progress.SetAside == 0 && b.ListError == "" {
			return BatchReport{Done: b.Progress.Done}, nil
		}
		var rewind engine.Rewind
		if rewind, retry, err = b.awaitRetry(); retry {
			b.retry(rewind.Undone)
		}
		retry = retry || len(b.ended) > 0 // an event may ask for one
	}
	if IsContinueAsNew(err) {
		return BatchReport{}, err
	}
	return BatchReport{}, withOutcome(err, &BatchError{
		BatchReport: BatchReport{b.Progress.Done, b.Progress.Failed},
		Stopped:     err != nil || !b.Progress.AllListed || b.waitingItems > 0 || b.Progress.SetAside > 0,
		Cause:       cmp.Or(b.ListError, b.ItemError, "it was canceled"),
	})
}

// resume begins an execution.
func (b *batch) resume() {
	if b.Seed == "" {
		b.Seed, b.Rounds = b.o.NewID(), 1
	}
	for _, r := range b.Waiting {
		b.countWaiting(r.Items, 1)
	}
	open := b.Open
	b.Open = nil
	for _, p := range open {
		b.startPart(p, partInput{}, adopting(p.Part, history.Adoption{}))
	}
	onEach(b, partReports, func(r partReport) {
		if p := b.open[r.Part]; p != nil {
			b.take(p, r)
		}
	})
	onEach(b, batchRetries, func(None) { b.retry("") })
}

// onEach has the loop of a batch handle each event of a name.
func onEach[T any](b *batch, e Event[T], handle func(T)) {
	b.o.Background(func(o *Orchestration) {
		for data, err := e.Await(o); err == nil; data, err = e.Await(o) { // the only error is the end of the run
			b.ended = append(b.ended, func() { handle(data) })
		}
	})
}

// run returns when nothing runs and nothing more may begin, or to continue as new.
func (b *batch) run() error {
	defer b.linger.reset()
	adopted := len(b.Open)
	for ; ; b.wait() {
		b.Progress.Stopped = b.ListError != "" || b.NewFailures > b.Progress.Tolerate || len(b.Failed) >= batches.MaxFailedParts
		if b.o.scope.err == nil && len(b.ended) == 0 {
			long := b.o.HistoryLength() > 8*adopted && b.waitingBytes <= maxLentBytes && b.o.ShouldContinueAsNew()
			if long && !b.listing {
				return b.continueAsNew()
			}
			if b.handOut(); !long {
				b.list()
			}
		}
		if b.showProgress(); len(b.Open) == 0 && !b.listing && len(b.ended) == 0 {
			return b.o.Canceled()
		}
	}
}

func (b *batch) continueAsNew() error {
	err := batchOf(b.Lister.Name).ContinueAsNew(b.o, b.batchState)
	if b.showProgress(); IsContinueAsNew(err) {
		for _, p := range b.Open {
			p.future.o.scope.remove(p.future) // it outlives this execution
		}
	}
	return err
}

// list asks for the next page if few items wait.
func (b *batch) list() {
	enough := b.waitingItems >= max(b.Progress.Limit, 2*b.partSlots()*b.Rounds) || b.waitingBytes >= maxWaitingBytes
	if b.listing || enough || b.Progress.AllListed || b.Progress.Stopped {
		return
	}
	b.listing = true
	b.start(func() *future { return b.lister.start(b.o, b.Cursor, anyJSON, anyJSON, nil) }, func(f *future, err error) {
		b.listing = false
		page, err := valueOf[Page[json.RawMessage, json.RawMessage]](f, err)
		if err == nil {
			err = b.addPage(page.Items, page.Next)
		}
		if err != nil && !f.aborted {
			b.ListError = history.Shorten(fmt.Sprintf("%s could not list its items: %v", b.lister.what, err), maxCauseBytes)
		}
	})
}

func (b *batch) addPage(items []json.RawMessage, next json.RawMessage) error {
	last := len(next) == 0 || string(next) == "null" || string(next) == `""` || len(items) == 0 && bytes.Equal(next, b.Cursor)
	if !last && (bytes.Equal(next, b.Cursor) || bytes.Equal(next, b.FirstCursor) || bytes.Equal(next, b.SecondCursor)) {
		return errors.New("its Next is a cursor that it has had before, so the items would repeat; leave Next out on the last page")
	}
	for _, item := range items {
		if err := b.Sorted.Add(item); err != nil {
			return err
		}
	}
	if b.SecondCursor == nil {
		b.SecondCursor = next
	}
	b.addWaiting(itemRange{b.Progress.Listed, items})
	b.Cursor, b.Progress.AllListed, b.Progress.Listed = next, last, b.Progress.Listed+int64(len(items))
	return nil
}

// addWaiting keeps the items in the order of the list.
func (b *batch) addWaiting(r itemRange) {
	if len(r.Items) == 0 {
		return
	}
	b.countWaiting(r.Items, 1)
	at, _ := slices.BinarySearchFunc(b.Waiting, r.First, func(w itemRange, first int64) int { return cmp.Compare(w.First, first) })
	if at > 0 && b.Waiting[at-1].First+int64(len(b.Waiting[at-1].Items)) == r.First {
		b.Waiting[at-1].Items = slices.Concat(b.Waiting[at-1].Items, r.Items)
	} else {
		b.Waiting = slices.Insert(b.Waiting, at, r)
	}
}

func (b *batch) countWaiting(items []json.RawMessage, sign int) {
	for _, item := range items {
		b.waitingItems, b.waitingBytes = b.waitingItems+sign, b.waitingBytes+sign*len(item)
	}
}

func (b *batch) partSlots() int {
	return min((b.Progress.Limit-1)/spreadParts+1, batches.MaxPartItems)
}

// handOut gives the free slots to those that are next.
func (b *batch) handOut() {
	for slots, start := b.nextPart(); start != nil && b.free > 0; slots, start = b.nextPart() {
		if slots > b.free && !b.linger.rang {
			b.linger.set(&b.dispatcher, slotLinger)
			return
		}
		start(min(slots, b.free))
	}
	b.linger.reset()
}

// nextPart returns how many slots the next part can use, and how to start it; nil if none may begin.
func (b *batch) nextPart() (slots int, start func(slots int)) {
	switch {
	case len(b.Again) > 0:
		p := b.Again[0]
		return min(b.partSlots(), p.Failed+p.Aside), func(slots int) { b.rewindPart(next(&b.Again), history.Adoption{Slots: slots, Undone: b.Undone}) }
	case b.Progress.Stopped:
	case len(b.Aside) > 0 && (b.Progress.SetAside > maxAside || b.Progress.AllListed && b.waitingItems == 0 && !b.mayGetItemsBack()):
		return min(b.partSlots(), b.Aside[0].Aside), func(slots int) { b.rewindPart(next(&b.Aside), history.Adoption{Slots: slots, OnlyAside: true}) }
	case b.waitingItems > 0:
		return min(b.partSlots(), len(b.Waiting[0].Items)), b.startNewPart
	}
	return 0, nil
}

func (b *batch) mayGetItemsBack() bool {
	return slices.ContainsFunc(b.Open, func(p *partState) bool { return len(p.Lent.Items) > 0 })
}

func (b *batch) rewindPart(p *partState, how history.Adoption) {
	begin := min(p.Aside, how.Slots)
	b.Progress.SetAside -= int64(begin)
	how.Rewinds, p.Aside, p.Slots, p.Number = true, p.Aside-begin, how.Slots, 0 // the rewind may take a report back
	b.startPart(p, partInput{}, adopting(p.Part, how))
}

func (b *batch) startNewPart(slots int) {
	from := &b.Waiting[0]
	n, size, lent := 1, len(from.Items[0]), 0
	for ; n < min(slots*b.Rounds, len(from.Items)); n++ {
		if size += len(from.Items[n]); n >= slots {
			lent += len(from.Items[n])
		}
		if size > maxPartBytes || lent > maxLentBytes/b.Progress.Limit*slots {
			break
		}
	}
	in := partInput{Step: b.Step, itemRange: itemRange{from.First, from.Items[:n]}, Seed: b.Seed, Distinct: b.Sorted.Count, Slots: min(slots, n), Tolerate: b.Progress.Tolerate - b.NewFailures}
	if from.First, from.Items = from.First+int64(n), from.Items[n:]; len(from.Items) == 0 {
		next(&b.Waiting)
	}
	b.countWaiting(in.Items, -1)
	b.startPart(&partState{partReport: partReport{Kept: n, Slots: in.Slots}, Given: in.Slots, Lent: itemRange{in.First + int64(in.Slots), in.Items[in.Slots:]}}, in)
}

func (b *batch) startPart(p *partState, in partInput, opts ...ChildOption) {
	p.future = b.start(func() *future { return partOf(b.Lister.Name).Start(b.o, in, opts...).f }, func(f *future, err error) { b.partEnded(p, f, err) })
	p.Part = cmp.Or(p.Part, p.future.trail.last.Child)
	b.Open, b.open[p.Part], b.free = append(b.Open, p), p, b.free-p.Slots
}

// take takes a report of a part, unless it has a newer one.
func (b *batch) take(p *partState, r partReport) {
	if r.Number <= p.Number {
		return
	}
	if back := p.Kept - r.Kept; back > 0 {
		kept := len(p.Lent.Items) - back
		b.addWaiting(itemRange{p.Lent.First + int64(kept), p.Lent.Items[kept:]})
		b.Rounds = max(r.Kept/p.Given/2, 1)
	} else if r.Took > 0 { // aim at half of the lease
		b.Rounds = int(min(max(partLease/2*time.Duration((r.Kept-1)/p.Given+1)/r.Took, 1), maxRounds))
	}
	if r.Closed {
		p.Lent = itemRange{}
	}
	if r.Cause != "" {
		b.ItemError, r.Cause = "the error of one is: "+r.Cause, ""
	}
	b.count(p, r)
}

// count replaces what the sums have of a part.
func (b *batch) count(p *partState, r partReport) {
	b.Progress.Done += int64(r.Done - p.Done)
	b.Progress.Failed += int64(r.Failed - p.Failed)
	b.Progress.SetAside += int64(r.Aside - p.Aside)
	b.NewFailures += int64(max(r.Failed-p.Excused, 0) - max(p.Failed-p.Excused, 0))
	b.free += p.Slots - r.Slots
	p.partReport = r
}

func (b *batch) partEnded(p *partState, f *future, err error) {
	f.withdrawCheck() // the part names the items that are in doubt, until a retry settles them
	r, err := valueOf[partReport](f, err)
	failed, reported := errors.AsType[*partError](err)
	if reported {
		r = failed.Report
	} else if err != nil && !f.aborted {
		b.ItemError = history.Shorten(fmt.Sprintf("its part %q has ended without a report: %v", p.Part, err), maxCauseBytes)
	}
	b.take(p, r)
	if r = p.partReport; b.o.scope.err == nil {
		if !reported || errors.Is(err, ErrCanceled) { // somebody has ended the part by hand, so only a retry takes it up
			r.Aside = 0
		}
		r.Failed = r.Kept - r.Done - r.Aside
	}
	r.Slots = 0
	b.count(p, r)
	delete(b.open, p.Part)
	leave(&b.Open, p)
	if p.future = nil; p.Aside > 0 { // Lent stays: a part that was ended by hand may give items back after a retry
		b.Aside = append(b.Aside, p)
	} else if p.Failed > 0 {
		b.Failed = append(b.Failed, p)
	}
}

// retry plans the next try of all that is not done.
func (b *batch) retry(undone history.Undone) {
	all := slices.Concat(b.Failed, b.Aside)
	for _, p := range all {
		b.NewFailures -= int64(max(p.Failed-p.Excused, 0))
		p.Excused = p.Failed
	}
	b.Again, b.Failed, b.Aside, b.Undone, b.ListError = append(b.Again, all...), nil, nil, undone, ""
}

func (b *batch) showProgress() {
	b.Progress.Measure(b.o.h.Now())
	status, _ := json.Marshal(b.Progress) // it has only texts, numbers and times of the partition's clock
	b.o.h.SetCustomStatus(status)
}
