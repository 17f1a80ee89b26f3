package reprise

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/reprise-run/reprise/engine"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/builtin"
)

// A part of a batch gets some items, and a share of the limit: its slots. Usually it runs them all within seconds, and
// its end frees the slots. So that a slow item holds up nothing but its own slot, a part begins items only for some
// time. Then it gives the others back. And when it has no more to begin, it reports the slots that fall free.
//
// An activity would keep its slot while the leader retries it, and a few bad items would take all. So if its retries have
// no end, the part allows only a few attempts, and then sets it aside. The batch asks for further rounds later.

var partReports = Event[partReport]{event{"reprise.batch-report", `event "reprise.batch-report"`}}

func partOf(lister string) Orchestrator[partInput, partReport] {
	return NewOrchestrator[partInput, partReport](builtin.PartOf(lister))
}

const (
	// partLease is how long a part begins items.
	partLease = 10 * time.Second
	// slotLinger is how long a free slot waits for others, so that few messages and few parts are needed.
	slotLinger = 250 * time.Millisecond
	// firstRound is after how many attempts an item is set aside. Each further round has one more, and so lasts longer.
	firstRound = 3
)

type partInput struct {
	Step storedStep `json:"step"`
	itemRange
	// Seed is that of the keys of the batch's items.
	Seed string `json:"seed"`
	// Distinct is how many of the first items of the list are known to differ from each other.
	Distinct int64 `json:"distinct,omitempty"`
	Slots    int   `json:"slots"`
	// Tolerate is after how many failures the part begins no further item.
	Tolerate int64 `json:"tolerate"`
}

// itemRange has items that follow each other in the list. First is the number of the first one, from 0.
type itemRange struct {
	First int64             `json:"first"`
	Items []json.RawMessage `json:"items,omitempty"`
}

// partReport says how far a part is. It comes as an event, and with the outcome, so a lost event loses no item.
type partReport struct {
	Part InstanceID `json:"part"`
	// Number rises with each report of the part.
	Number int `json:"number"`
	// Kept counts the first of its items, which it has not given back. It is final if Closed is set.
	Kept   int  `json:"kept"`
	Closed bool `json:"closed"`
	Done   int  `json:"done"`
	Failed int  `json:"failed"`
	Aside  int  `json:"aside,omitempty"`
	// Slots is how many it still needs.
	Slots int `json:"slots"`
	// Cause is the text of the error of a failed item.
	Cause string `json:"cause,omitempty"`
	// Took is set if it has completed without an earlier report.
	Took time.Duration `json:"took,omitempty"`
}

// partError is the outcome of a part that has not done all its items.
type partError struct{ Report partReport }

func (e *partError) Error() string {
	return fmt.Sprintf("%d of the %d items of this part of a batch are done; failed: %d, set aside: %d",
		e.Report.Done, e.Report.Kept, e.Report.Failed, e.Report.Aside)
}

func (*partError) ErrorCode() string { return "reprise.batch_part" }

type batchPart struct {
	dispatcher
	partInput
	activity *activity // nil if the items are children
	report   partReport

	todo, failed, aside []*partItem
	running             int
	untold              bool           // something has changed since the last report
	undone              history.Undone // that of the last rewind
}

type partItem struct {
	index int
	// last is its last try that has failed, and unclear the last one that a person was asked to check.
	last, unclear *future
	// setAside counts how often it was set aside since the last retry. progress is what its attempts have saved.
	setAside int
	progress history.Payload
}

func runPart(o *Orchestration, in partInput) (_ partReport, err error) {
	p := &batchPart{dispatcher: dispatcher{o: o}, partInput: in, report: partReport{Part: o.InstanceID(), Kept: len(in.Items)}}
	if len(in.Items) == 0 || o.Parent() == nil {
		return p.report, errors.New("the part has no items: it was purged, or its batch has not started it")
	}
	if in.Step.Task != nil {
		if p.activity, err = in.Step.activity(o.registry); err != nil {
			return p.report, err
		}
	}
	for i := range in.Items {
		p.todo = append(p.todo, &partItem{index: i})
	}
	began := o.h.Now()
	for retry := true; retry && err == nil; {
		if err = p.run(); err == nil && len(p.failed)+len(p.aside) == 0 {
			if p.report.Number == 0 {
				p.report.Took = max(o.h.Now().Sub(began), 1)
			}
			return p.nextReport(), nil
		} else if err == nil {
			p.showAside()
			var rewind engine.Rewind
			if rewind, retry, err = p.awaitRetry(); retry {
				p.takeUp(rewind)
			}
		}
	}
	return p.report, withOutcome(err, &partError{p.nextReport()})
}

// run returns when no item runs, and none is left to begin.
func (p *batchPart) run() error {
	var lease, linger alarm
	defer lease.reset()
	defer linger.reset()
	for ; ; p.wait() {
		if p.o.scope.err != nil {
			if p.running == 0 {
				return p.o.Canceled()
			}
			continue
		}
		if !p.report.Closed && (lease.rang || int64(len(p.failed)) > p.Tolerate) {
			p.report.Kept, p.todo, p.untold = p.report.Kept-len(p.todo), nil, true
		}
		for len(p.todo) > 0 && p.running < p.Slots {
			p.begin(next(&p.todo))
		}
		if p.report.Closed = p.report.Closed || len(p.todo) == 0; p.running == 0 {
			return nil
		}
		if linger.rang {
			linger.reset()
			var err error
			if p.independent(func() { err = partReports.Send(p.o, p.o.Parent().Instance, p.nextReport()) }); err != nil {
				return err
			}
		}
		if !p.report.Closed {
			lease.set(&p.dispatcher, partLease)
		} else if lease.reset(); p.untold {
			linger.set(&p.dispatcher, slotLinger)
		}
	}
}

func (p *batchPart) nextReport() partReport {
	p.report.Number++
	p.report.Failed, p.report.Aside = len(p.failed), len(p.aside)
	for _, item := range p.todo {
		p.report.Aside += min(item.setAside, 1)
	}
	p.report.Slots, p.untold = min(p.Slots, p.running+len(p.todo)), false
	return p.report
}

func (p *batchPart) begin(item *partItem) {
	p.running++
	p.start(func() *future { return p.try(item) }, func(f *future, err error) {
		p.running, p.untold = p.running-1, true
		if item.unclear != nil && (err == nil || f.check != nil) {
			item.unclear.withdrawCheck()
		}
		if f.check != nil {
			item.unclear = f
		}
		switch {
		case err == nil:
			p.report.Done++
		case f.aborted:
		case p.givesWay(item, err):
			item.setAside, p.aside = item.setAside+1, append(p.aside, item)
		default:
			item.last, p.failed = f, append(p.failed, item)
			p.report.Cause = history.Shorten(err.Error(), maxCauseBytes)
		}
	})
}

// showAside gives the part a custom status while it has items that are set aside. Retention then keeps it.
func (p *batchPart) showAside() {
	var status history.Payload
	if len(p.aside) > 0 {
		status = fmt.Appendf(nil, `{"setAside":%d}`, len(p.aside))
	}
	p.o.h.SetCustomStatus(status)
}

// maxCauseBytes bounds the text of an error that a batch passes on.
const maxCauseBytes = 500

// try starts an item. Its key does not depend on the part: a restored cluster may divide the list in another way.
func (p *batchPart) try(item *partItem) *future {
	input := p.Items[item.index]
	position := p.First + int64(item.index)
	if position < p.Distinct {
		position = -1
	}
	hash := sha256.New()
	hash.Write(binary.BigEndian.AppendUint64([]byte(p.Seed), uint64(position)))
	hash.Write(input)
	key := history.StepKey(hash.Sum(nil))
	if p.activity != nil {
		opt := activityOption(func(s *activityOptions) {
			s.key, s.progress, s.retries.policy = key, &item.progress, cmp.Or(p.round(item), s.retries.policy)
		})
		return p.activity.start(p.o, input, anyJSON, anyJSON, []ActivityOption{opt})
	}
	var id ChildOption = childOption(func(s *childOptions) { s.id, s.generated = key.Child(), true })
	if item.last != nil {
		how := history.Adoption{Rewinds: true, Undone: p.undone}
		if errors.Is(item.last.err, ErrNotBegun) { // nothing of it may be left
			how.Undone = how.Undone.AllowRepeats()
		}
		id = adopting(key.Child(), how)
	}
	return orchestrator{name: p.Step.Name, version: p.Step.Version}.start(p.o, input, anyJSON, []ChildOption{id})
}

// round returns the retries after which an item is set aside; nil if it never is.
func (p *batchPart) round(item *partItem) *history.RetryPolicy {
	if p.activity == nil || p.activity.options.task.ScheduleToClose > 0 || p.activity.options.task.AtMostOnce {
		return nil
	}
	return p.activity.options.retries.policy.CutShort(firstRound + item.setAside)
}

// givesWay reports whether an item has failed only because its round is over.
func (p *batchPart) givesWay(item *partItem, err error) bool {
	last, ok := errors.AsType[*RemoteError](err)
	if !ok || p.round(item) == nil {
		return false
	}
	_, again := p.activity.options.retries.policy.Next(1, time.Time{}, time.Time{}, last.failure)
	return again
}

// takeUp plans the next try of the items that a rewind asks for. One that is not from the batch means all.
func (p *batchPart) takeUp(rewind engine.Rewind) {
	again, onlyAside := p.aside, false
	if how := rewind.Adoption; how != nil {
		p.Slots, onlyAside = how.Slots, how.OnlyAside
	}
	p.aside, p.undone, p.untold = nil, rewind.Undone, true
	if p.showAside(); !onlyAside {
		again, p.failed = append(p.failed, again...), nil
	}
	for _, item := range again {
		if !onlyAside {
			item.setAside = 0
		}
		if p.needsConsent(item) && !p.undone.AllowsRepeats() {
			p.failed = append(p.failed, item)
		} else {
			p.todo = append(p.todo, item)
		}
	}
}

// needsConsent reports whether another try might act twice, or would overrule a person. The rewind of a child guards
// its own steps.
func (p *batchPart) needsConsent(item *partItem) bool {
	if item.last == nil { // it was only set aside
		return false
	}
	ended, ok := errors.AsType[*RemoteError](item.last.err)
	if p.activity != nil {
		return p.activity.options.task.AtMostOnce && errors.Is(item.last.err, ErrOutcomeUnknown) || ok && ended.failure.IsOnce()
	}
	return ok && (ended.failure.Type == history.FailureCanceled || ended.failure.Type == history.FailureTerminated)
}
