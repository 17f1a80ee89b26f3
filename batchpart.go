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
// no end, the part allows only the first attempts, and then sets it aside. The batch asks for the rest later.

var partReports = Event[partReport]{event{"reprise.batch-report", `event "reprise.batch-report"`}}

func partOf(lister string) Orchestrator[partInput, partReport] {
	return NewOrchestrator[partInput, partReport](builtin.PartOf(lister))
}

const (
	// partLease is how long a part begins items.
	partLease = 10 * time.Second
	// slotLinger is how long a free slot waits for others, so that few messages and few parts are needed.
	slotLinger = 250 * time.Millisecond
	// eagerAttempts is after how many attempts an item is set aside.
	eagerAttempts = 3
)

type partInput struct {
	Step storedStep `json:"step"`
	itemRange
	// Seed is that of the keys of the batch's items.
	Seed  string `json:"seed"`
	Slots int    `json:"slots"`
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
	// patient is set if it was set aside, and now gets all its attempts.
	patient bool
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
	p.report.Slots, p.untold = min(p.Slots, p.running+len(p.todo)), false
	return p.report
}

func (p *batchPart) begin(item *partItem) {
	p.running++
	p.start(func() *future { return p.try(item) }, func(f *future, err error) {
		p.running, p.untold = p.running-1, true
		switch {
		case err == nil:
			if p.report.Done++; item.unclear != nil {
				item.unclear.withdrawCheck()
			}
		case f.aborted:
		case p.givesWay(item, err):
			f.withdrawCheck() // its further attempts will tell
			p.aside = append(p.aside, item)
		default:
			if item.last, p.failed = f, append(p.failed, item); f.check != nil {
				if item.unclear != nil {
					item.unclear.withdrawCheck()
				}
				item.unclear = f
			}
			p.report.Cause = history.Shorten(err.Error(), maxCauseBytes)
		}
	})
}

// maxCauseBytes bounds the text of an error that a batch passes on.
const maxCauseBytes = 500

// try starts an item. Its key does not depend on the part: a restored cluster may divide the list in another way.
func (p *batchPart) try(item *partItem) *future {
	input := p.Items[item.index]
	hash := sha256.New()
	hash.Write(binary.BigEndian.AppendUint64([]byte(p.Seed), uint64(p.First)+uint64(item.index)))
	hash.Write(input)
	key := history.StepKey(hash.Sum(nil))
	if p.activity != nil {
		opt := activityOption(func(s *activityOptions) {
			s.key, s.retries.policy = key, cmp.Or(p.firstAttempts(item), s.retries.policy)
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

// firstAttempts returns the retries of an item that may be set aside, or else nil.
func (p *batchPart) firstAttempts(item *partItem) *history.RetryPolicy {
	if p.activity == nil || item.patient || p.activity.options.task.ScheduleToClose > 0 || p.activity.options.task.AtMostOnce {
		return nil
	}
	return p.activity.options.retries.policy.CutShort(eagerAttempts)
}

// givesWay reports whether an item has failed only because it had no more than its first attempts.
func (p *batchPart) givesWay(item *partItem, err error) bool {
	last, ok := errors.AsType[*RemoteError](err)
	if !ok || p.firstAttempts(item) == nil {
		return false
	}
	_, again := p.activity.options.retries.policy.Next(1, time.Time{}, time.Time{}, last.failure)
	return again
}

// takeUp plans the next try of the items that a rewind asks for. One that is not from the batch means all.
func (p *batchPart) takeUp(rewind engine.Rewind) {
	again, patient := p.aside, false
	if how := rewind.Adoption; how != nil {
		p.Slots, patient = how.Slots, how.OnlyAside
	}
	if p.aside, p.undone = nil, rewind.Undone; !patient {
		again, p.failed = append(p.failed, again...), nil
	}
	for _, item := range again {
		if item.patient = patient; p.needsConsent(item) && !p.undone.AllowsRepeats() {
			p.failed = append(p.failed, item)
		} else {
			p.todo = append(p.todo, item)
		}
	}
}

// needsConsent reports whether another try might act twice, or would overrule a person. The rewind of a child guards
// its own steps.
func (p *batchPart) needsConsent(item *partItem) bool {
	if p.activity != nil {
		return p.activity.options.task.AtMostOnce && errors.Is(item.last.err, ErrOutcomeUnknown)
	}
	ended, ok := errors.AsType[*RemoteError](item.last.err)
	return ok && (ended.failure.Type == history.FailureCanceled || ended.failure.Type == history.FailureTerminated)
}
