//go:build long

package sim

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	reprise "github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
)

// fragile is the input of an orchestration with activities that fail until somebody repairs what is
// wrong. Each number is the token of an activity.
type fragile struct {
	Broken []uint64 // they fail; they start first
	Good   []uint64 // they run meanwhile, so the failures arrive before, between or after them
	Child  *fragile
	Last   []uint64 // they run at the end, also if something has failed
}

func (f *fragile) tokens() []uint64 { return slices.Concat(f.Good, f.Broken, f.Last) }

var (
	breakable = reprise.NewOrchestrator[fragile, uint64]("sim.fragile")
	delicate  = reprise.NewActivity[job, uint64]("sim.delicate")
)

func (f fragile) expected() (sum uint64) {
	for _, token := range slices.Concat(f.Good, f.Broken) {
		sum = sum*31 + resultOf(token)
	}
	if f.Child != nil {
		sum = sum*31 + f.Child.expected()
	}
	for _, token := range f.Last {
		sum = sum*31 + resultOf(token)
	}
	return sum >> 12
}

func runFragile(o *reprise.Orchestration, f fragile) (uint64, error) {
	start := func(token uint64) reprise.Future[uint64] {
		return delicate.Start(o, job{Token: token, Takes: time.Duration(1+token%20) * time.Millisecond})
	}
	var sum uint64
	var failed error
	add := func(of reprise.Future[uint64]) {
		result, err := of.Await(o)
		sum, failed = sum*31+result, errors.Join(failed, err)
	}
	var pending []reprise.Future[uint64]
	for _, token := range f.Broken {
		pending = append(pending, start(token))
	}
	if f.Child != nil {
		pending = append(pending, breakable.Start(o, *f.Child, reprise.ChildID(childOf(o.InstanceID()))))
	}
	for _, token := range f.Good {
		add(start(token))
	}
	for _, of := range pending {
		add(of)
	}
	for _, token := range f.Last {
		add(start(token))
	}
	return sum >> 12, failed
}

// workshop knows what is broken, and what the delicate activities did. It is outside the cluster.
type workshop struct {
	mu     sync.Mutex // guards all below
	broken map[uint64]bool
	deeds  map[uint64][]deed
	// settled has the highest attempt of each activity whose success was recorded before a rewind.
	settled map[uint64]reprise.Fence

	vault vault // has its own mutex
}

// deed is an attempt of a delicate activity that succeeded.
type deed struct {
	key   string
	fence reprise.Fence
}

func newWorkshop() *workshop {
	return &workshop{
		broken: map[uint64]bool{}, deeds: map[uint64][]deed{}, settled: map[uint64]reprise.Fence{},
		vault: vault{repairs: map[history.InstanceID]int{}, steps: map[history.InstanceID]map[int]*sealedTries{}},
	}
}

// work is the delicate activity.
func (w *workshop) work(ctx context.Context, j job) (uint64, error) {
	pause(ctx, j.Takes)
	if err := context.Cause(ctx); err != nil {
		return 0, err
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.broken[j.Token] {
		return 0, errFatal
	}
	a := reprise.Attempt(ctx)
	w.deeds[j.Token] = append(w.deeds[j.Token], deed{a.Key, a.Fence})
	return resultOf(j.Token), nil
}

func (w *workshop) breakAll(tokens ...uint64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, token := range tokens {
		w.broken[token] = true
	}
}

func (w *workshop) repair(token uint64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	delete(w.broken, token)
}

func (w *workshop) did(token uint64) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return len(w.deeds[token]) > 0
}

// repairOne repairs one broken thing, if there is any.
func (w *workshop) repairOne(f *fragile) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for ; f != nil; f = f.Child {
		for _, token := range f.Broken {
			if w.broken[token] {
				delete(w.broken, token)
				return
			}
		}
	}
}

// settle notes which activities have succeeded. From now on no new attempt of them may begin.
func (w *workshop) settle(events []history.Event) {
	w.mu.Lock()
	defer w.mu.Unlock()
	tokens := map[int32]uint64{}
	for _, e := range events {
		switch b := e.Body.(type) {
		case *history.TaskScheduled:
			var j job
			if err := json.Unmarshal(b.Input, &j); err != nil {
				panic(err)
			}
			tokens[e.ID] = j.Token
		case *history.TaskCompleted:
			token := tokens[b.TaskID]
			for _, d := range w.deeds[token] {
				if d.fence.Compare(w.settled[token]) > 0 {
					w.settled[token] = d.fence
				}
			}
		}
	}
}

// problems returns what is wrong with the attempts of the activities.
func (w *workshop) problems(f *fragile) (wrong []string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for ; f != nil; f = f.Child {
		for _, token := range f.tokens() {
			deeds := w.deeds[token]
			if len(deeds) == 0 {
				wrong = append(wrong, fmt.Sprintf("activity %d has never succeeded", token))
			}
			for _, d := range deeds {
				last, settled := w.settled[token]
				if settled && d.fence.Compare(last) > 0 {
					wrong = append(wrong, fmt.Sprintf("activity %d had succeeded, and ran again after a rewind: %+v", token, deeds))
				}
				if d.key != deeds[0].key {
					wrong = append(wrong, fmt.Sprintf("activity %d has changed its key: %+v", token, deeds))
				}
			}
		}
	}
	return wrong
}

// repairing is a fragile orchestration whose start was acknowledged.
type repairing struct {
	ref  api.InstanceRef
	plan fragile
}

func (c *client) randomFragile(depth int) *fragile {
	f := &fragile{}
	for range 1 + c.rng.IntN(2) {
		f.Broken = append(f.Broken, c.rng.Uint64()>>12)
	}
	for range c.rng.IntN(5) {
		f.Good = append(f.Good, c.rng.Uint64()>>12)
	}
	for range c.rng.IntN(3) {
		f.Last = append(f.Last, c.rng.Uint64()>>12)
	}
	if depth > 0 && c.rng.IntN(3) == 0 {
		f.Child = c.randomFragile(depth - 1)
	}
	return f
}

// repair starts a fragile or a sealed orchestration, and rewinds it as often as it fails.
func (c *client) repair() {
	if c.rng.IntN(2) == 0 {
		c.seal()
		return
	}
	plan := c.randomFragile(2)
	for f := plan; f != nil; f = f.Child {
		c.workshop.breakAll(f.Broken...)
	}
	ref, ok := c.startBanking("fragile-", breakable.Name(), plan)
	if !ok {
		return
	}
	r := repairing{ref, *plan}
	c.mu.Lock()
	c.repaired = append(c.repaired, r)
	c.mu.Unlock()
	_, _ = c.rewindUntilDone(r) // checkRepaired goes on if the cluster does not answer
}

// runAgain decides that no later step has replaced the failed steps with these names. Code that reaches its later steps
// only after them would park without that. It must still claim all steps that have succeeded.
func runAgain(names ...string) *history.Guard {
	g := &history.Guard{}
	for _, name := range names {
		g.Decisions = append(g.Decisions, history.Decision{Choice: history.RunAgain, Step: name})
	}
	return g
}

// rewindUntilDone repairs one thing and rewinds the orchestration, until it completes.
func (c *client) rewindUntilDone(r repairing) (got api.Instance, err error) {
	for {
		err, _ := c.ask(nil, func(ctx context.Context, node caller) (err error) {
			got, err = node.Wait(ctx, api.WaitRequest{Instance: r.ref, Ended: true, Payloads: true})
			return err
		})
		if err != nil || got.Status != history.Failed {
			return got, err
		}
		ref := r.ref
		for f := &r.plan; f != nil; f = f.Child {
			events, err := c.history(ref, "")
			if errors.Is(err, api.ErrNotFound) && ref != r.ref {
				break // the child was not started yet
			}
			if err != nil {
				return got, err
			}
			c.workshop.settle(events)
			ref.ID = childOf(ref.ID)
		}
		c.workshop.repairOne(&r.plan)
		rewind := api.RewindRequest{Instance: r.ref, Reason: "it is repaired", Guard: runAgain(delicate.Name(), breakable.Name()), Identity: c.identity()}
		if err, _ := c.ask(&rewind.Identity, func(ctx context.Context, node caller) error { return node.Rewind(ctx, rewind) }); err != nil {
			return got, err
		}
		c.rewound.Add(1)
	}
}

// checkRepaired checks that each fragile orchestration completes with the right result when everything is
// repaired, and that no activity ran again after its success (G4).
func (l *workload) checkRepaired() {
	c := l.client(0, 6)
	c.patience = healTime // a run waits for the grace of an attempt that was lost
	for _, r := range l.repaired {
		if l.enough() {
			return
		}
		got, err := c.rewindUntilDone(r)
		if want := fmt.Sprint(r.plan.expected()); err != nil || got.Status != history.Completed || string(got.Output) != want {
			l.complain("G1: %s, which was repaired and rewound, is %v with output %s, want Completed with %s; %v, failure %+v; %s",
				r.ref.ID, got.Status, got.Output, want, err, got.Failure, c.whyOpen(r.ref))
			continue
		}
		for _, problem := range l.workshop.problems(&r.plan) {
			l.complain("G4: %s: %s", r.ref.ID, problem)
		}
	}
}

// whyOpen explains, for a complaint, why an orchestration does not move.
func (c *client) whyOpen(ref api.InstanceRef) (text string) {
	err, _ := c.ask(nil, func(ctx context.Context, node caller) error {
		answer, err := node.Why(ctx, ref)
		text = fmt.Sprint(answer.Sentences)
		return err
	})
	if err != nil {
		return err.Error()
	}
	return text
}
