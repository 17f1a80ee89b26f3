//go:build long

package outcomes

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
)

var transfer = reprise.NewOrchestrator[string, none]("transfer")

// transfer locks two accounts. It books on the first, calls a service, and books on the second and the first.
// Careful code shields that.
func (c code) transfer(o *reprise.Orchestration, path string) error {
	s, seen := c.order(path).steps[path], report{}
	from, to := accountOf(path), accounts[profile2]().Key(programOf(path)+"-other")
	var opts []reprise.SectionOption
	if s.has(Deadline) {
		opts = append(opts, reprise.EnterWithin(shortLimit))
	}
	bare := func(o *reprise.Orchestration) error {
		return reprise.Critical(o, reprise.Lock(from, to), func(section *reprise.Section) error {
			seen.of(path).From = o.Now()
			for i, ref := range []reprise.EntityRef[account[profile2]]{from, to, from} {
				_, err := reprise.Do(section, ref, operationOf[profile2](Book), entry{Path: path})
				if err == nil && i == 0 {
					_, err = act.Call(o, call{Path: path})
				}
				if err != nil {
					return err
				}
			}
			return nil
		}, opts...)
	}
	move := bare
	if !slices.Contains(c.trial.with, Careless) {
		move = func(o *reprise.Orchestration) error { return o.Shielded(bare) }
	}
	c.at(Reached, path)
	err := inScope(o, s, move)
	c.at(Passed, path)
	return cmp.Or(seen.show(o), err)
}

// playTransfers starts runs that contend for the locks, and sends signals to the first account meanwhile.
func (o *order) playTransfers(ctx context.Context, e *evidence) error {
	if _, err := client.Execute(ctx, o.client, contender, o.name, client.WithID(o.currentRoot())); err != nil {
		return err
	}
	for _, s := range o.program.Steps {
		var err error
		if id := o.instanceOf(s.Path); s.Do == Signal {
			time.Sleep(lag / 4)
			_, err = o.call(ctx, sending{Step: s})
		} else {
			o.enrol(id, nil)
			_, err = client.Run(ctx, o.client, transfer, s.Path, client.WithID(id))
		}
		if err != nil {
			return err
		}
	}
	o.settle(e, judge.transfers)
	if _, err := client.CallEntity(ctx, o.client, accountOf(o.name), operationOf[profile2](Peek), entry{}); err != nil {
		o.complain(lockIsExclusive, "all runs have ended, and the account does not answer: %v", err)
	}
	return nil
}

func (j judge) transfers() {
	j.sceneEnds(func(r run) bool {
		return j.steps[string(r.ID)].has(Within, Deadline) && errors.Is(reprise.ErrorOf(reprise.JSON, r.Failure), reprise.ErrTimeout)
	})
	for _, s := range j.program.Steps {
		own := func(f effect) bool { return f.Path == s.Path }
		r, first, n := j.runs[reprise.InstanceID(s.Path)], slices.IndexFunc(j.booked, own), count(j.booked, own)
		switch entered := r.seen[s.Path]; {
		case s.Do == Signal && n != 1, n > 2, r.ID != "" && r.Status == history.Completed && n != 2:
			j.complain(callActsOnce, "%s has %d entries", s.Path, n)
		case n == 2 && !own(j.booked[first+1]):
			j.complain(lockIsExclusive, "%s has booked in the section of %s", j.booked[first+1].Path, s.Path)
		case entered == nil || byForce.excuses(r.Status == history.Terminated):
		case r.Status != history.Completed && !sectionGrace.excuses(outlastsGrace(entered.From, r.Completed)):
			j.complain(sectionFinishes, "%s is %v with %d of 2 entries: %v", s.Path, r.Status, n, reprise.ErrorOf(reprise.JSON, r.Failure))
		}
	}
}
