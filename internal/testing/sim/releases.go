//go:build long

package sim

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
)

// The user's code has two releases. Both bind the entity "journal", which lists the numbers of the
// operations that it has run. Only the new one binds "seal" and "open". The old one cannot decode a sealed
// journal.
type (
	oldJournal struct {
		Numbers []int
		Seal    int `json:",omitempty"`
	}
	newJournal struct {
		Numbers []int
		Seal    string `json:",omitempty"`
	}
)

// journals is how many there are. Each has one client.
const journals = 3

// operationWait is longer than a life and all jumps of clocks, so no operation may fail for lack of code.
const operationWait = 24 * time.Hour

// journalCode returns the old or the new release of the entity.
func journalCode(old bool) *reprise.Registry {
	r := reprise.NewRegistry(reprise.WithLogger(quiet))
	if old {
		bindJournal(r, "write", func(j *oldJournal, n int) { j.Numbers = append(j.Numbers, n) })
		return r
	}
	bindJournal(r, "write", func(j *newJournal, n int) { j.Numbers = append(j.Numbers, n) })
	bindJournal(r, "seal", func(j *newJournal, n int) { j.Numbers, j.Seal = append(j.Numbers, n), "sealed" })
	bindJournal(r, "open", func(j *newJournal, n int) { j.Numbers, j.Seal = append(j.Numbers, n), "" })
	return r
}

func bindJournal[State any](r *reprise.Registry, name string, fn func(*State, int)) {
	operation := reprise.NewOperation[int, reprise.None](reprise.NewEntity[State]("journal"), name)
	reprise.Bind(r, operation, func(_ *reprise.EntityContext, s *State, n int) (reprise.None, error) {
		fn(s, n)
		return reprise.None{}, nil
	})
}

// strikeReleases rolls the user's code back on all nodes. After a while, one or two get the new release
// again. So between these faults, the cluster runs both.
func (m *nemesis) strikeReleases(ctx context.Context, s strike) error {
	for _, n := range m.nodes {
		if err := m.deploy(n, true); err != nil {
			return err
		}
	}
	pause(ctx, 2*s.lasts)
	if err := m.deploy(s.victim, false); err != nil || m.rng.IntN(2) == 0 {
		return err
	}
	return m.deploy(s.other, false)
}

// deploy restarts a node with the old or the new release of the user's code, unless it has that.
func (m *nemesis) deploy(n *node, old bool) error {
	if n.oldCode == old {
		return nil
	}
	if m.rng.IntN(2) == 0 {
		m.crash(n)
	} else if err := m.stop(n); err != nil {
		return err
	}
	n.oldCode = old
	return m.start(n)
}

// journaling is what a client has sent to its journal: the numbers from 1 to sent.
type journaling struct {
	ref   api.InstanceRef
	sent  int
	acked []int
}

// keepJournal sends numbered operations of both releases to a journal until ctx ends.
func (c *client) keepJournal(ctx context.Context) {
	j := journaling{ref: api.InstanceRef{Hub: "sim", ID: history.EntityID("journal", fmt.Sprint(c.number))}}
	operations := []string{"write", "write", "write", "seal", "open"}
	for pause(ctx, time.Duration(c.rng.IntN(4000))*time.Millisecond) {
		j.sent++
		req := api.SignalRequest{
			Entity: j.ref, Operation: operations[c.rng.IntN(len(operations))], Input: history.Payload(fmt.Sprint(j.sent)), Identity: c.identity(),
		}
		if err, _ := c.ask(&req.Identity, func(ctx context.Context, node caller) error { return node.Signal(ctx, req) }); err == nil {
			j.acked = append(j.acked, j.sent)
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.journals = append(c.journals, j)
}

// checkJournals checks that each acknowledged operation has run once, and in order. One with an unknown
// outcome may have run at any time, but not twice.
func (l *workload) checkJournals() {
	c := l.client(0, 10)
	for _, j := range l.journals {
		numbers, err := c.awaitJournal(j.ref)
		if err != nil {
			l.complain("two releases: %s: %v", j.ref.ID, err)
		} else if flaw := j.flawOf(numbers); flaw != "" {
			l.complain("two releases: %s %s; it has %v", j.ref.ID, flaw, numbers)
		}
	}
}

// awaitJournal returns the numbers in a journal when no operation waits for it any more.
func (c *client) awaitJournal(ref api.InstanceRef) ([]int, error) {
	var e api.Entity
	var err error
	// It asks once in a simulated second, because nothing tells a caller that an inbox is empty.
	for deadline := time.Now().Add(5 * time.Minute); time.Now().Before(deadline); time.Sleep(time.Second) {
		err, _ = c.ask(nil, func(ctx context.Context, node caller) (err error) {
			e, err = node.Entity(ctx, api.EntityStatusRequest{Entity: ref, State: true})
			return err
		})
		if err == nil && e.Backlog == 0 {
			var j newJournal
			if e.Exists {
				err = json.Unmarshal(e.State, &j)
			}
			return j.Numbers, err
		}
	}
	if err != nil {
		return nil, err
	}
	return nil, fmt.Errorf("%d operations still wait, because of %v", e.Backlog, e.Causes)
}

// flawOf says what is wrong with the numbers in the journal; empty if nothing.
func (j journaling) flawOf(numbers []int) string {
	seen := map[int]bool{}
	for _, n := range numbers {
		if seen[n] || n < 1 || n > j.sent {
			return fmt.Sprintf("has run operation %d more often than it was sent", n)
		}
		seen[n] = true
	}
	last := -1
	for _, n := range j.acked {
		at := slices.Index(numbers, n)
		switch {
		case at < 0:
			return fmt.Sprintf("has lost the acknowledged operation %d", n)
		case at < last:
			return fmt.Sprintf("has run operation %d before an earlier one", n)
		}
		last = at
	}
	return ""
}
