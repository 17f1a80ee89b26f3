//go:build long

package outcomes

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
)

// ballotTime is how long a ballot is open.
const ballotTime = 2 * time.Second

var (
	ballot = reprise.NewOrchestrator[string, none]("ballot")
	votes  = map[Feature]reprise.Event[string]{Grant: reprise.NewEvent[string]("grant"), Revoke: reprise.NewEvent[string]("revoke")}
	claim  = reprise.NewUpdate[string, none]("claim")
)

// ballot takes messages of three names until its deadline, and gives each to a service. It has money for one claim.
func (c code) ballot(o *reprise.Orchestration, name string) error {
	program, taken, paid := c.order(name).program, report{name: {From: o.Now()}}, false
	claim.Check(o, func(string) error {
		if paid {
			return errRefused
		}
		return nil
	})
	deadline := o.Timer(ballotTime)
	for {
		if err := taken.show(o); err != nil {
			return err
		}
		wait := reprise.First
		if program.has(Racing) {
			wait, deadline = reprise.Race, o.Timer(taken[name].From.Add(ballotTime).Sub(o.Now()))
		}
		grant, revoke, claimed := votes[Grant].Receive(o), votes[Revoke].Receive(o), claim.Receive(o)
		first, err := wait(o, deadline, grant, revoke, claimed)
		var path string
		switch first {
		case 1:
			path, err = grant.Await(o)
		case 2:
			path, err = revoke.Await(o)
		case 3:
			var asked reprise.Asked[string, none]
			if asked, err = claimed.Await(o); err == nil {
				path, paid = asked.In, true
				asked.Reply(none{}, nil)
			}
		}
		if err != nil || first == 0 {
			return err
		}
		if !program.has(Untidy) {
			grant.Cancel(o)
			revoke.Cancel(o)
			claimed.Cancel(o)
		}
		c.at(Reached, path)
		taken[path] = &sight{Place: len(taken)}
		if err := taken.show(o); err != nil {
			return err
		}
		if _, err := act.Call(o, call{Path: path}); err != nil {
			return err
		}
		c.at(Passed, path)
	}
}

// playBallot sends each event when the one before is acknowledged. It does not wait for the answers to claims.
func (o *order) playBallot(ctx context.Context, e *evidence) error {
	h, err := client.Run(ctx, o.client, ballot, o.name, client.WithID(o.currentRoot()))
	if err != nil {
		return err
	}
	var callers sync.WaitGroup
	e.sent = make([]sending, len(o.program.Steps))
	for i, step := range o.program.Steps {
		if step.has(Stalled) {
			o.strike(Fate{Do: Stall}, step.Path, nil)
		}
		if time.Sleep(lag / 10); step.has(AtEnd) {
			time.Sleep(time.Until(e.began.Add(ballotTime)))
		}
		send := func() {
			s := sending{Step: step, index: i, from: time.Now()}
			if s.Do == Claim {
				_, s.err = client.Update(ctx, o.client, h.ID(), claim, s.Path)
				o.note("claim %s: error %v", s.Path, s.err)
			} else {
				s.err = client.Raise(ctx, o.client, h.ID(), votes[s.Do], s.Path)
				o.tolerate("raise "+s.Path, s.err)
			}
			s.to = time.Now()
			e.sent[i] = s
		}
		if step.Do == Claim {
			callers.Go(send)
		} else {
			send()
		}
	}
	callers.Wait()
	o.settle(e, judge.ballot)
	return ctx.Err()
}

func (j judge) ballot() {
	j.sceneEnds(nil)
	end := j.runs[j.root]
	deadline := cmp.Or(end.seen[string(j.root)], &sight{}).From.Add(ballotTime)
	paid := count(j.sent, func(s sending) bool { return s.Do == Claim && s.err == nil })
	if paid > 1 {
		j.complain(checkHolds, "%d claims were paid, and the check allows one", paid)
	}
	if end.Status == history.Completed && end.Completed.Add(rounding).Before(deadline) {
		j.complain(timerKeepsTime, "%s has ended %v before its deadline", end.ID, deadline.Sub(end.Completed))
	}
	for _, s := range j.sent {
		saw := end.seen[s.Path]
		switch n := count(j.effects, func(f effect) bool { return f.Path == s.Path }); {
		case n > 1, saw != nil && s.err != nil, s.Do == Claim && (saw == nil && s.err == nil || paid == 0 && errors.Is(s.err, errRefused)):
			j.complain(messageCountsOnce, "%s has %d effects, and its sender got the error %v", s.Path, n, s.err)
		case saw == nil && s.err == nil && s.to.Before(deadline) && end.Status == history.Completed:
			j.complain(takenInOrder, "%s came %v before the deadline, and was not taken", s.Path, deadline.Sub(s.to))
		case saw != nil && s.from.After(deadline.Add(rounding)):
			j.complain(takenInOrder, "%s came %v after the deadline, and was taken", s.Path, s.from.Sub(deadline))
		}
		for _, t := range j.sent {
			if later := end.seen[t.Path]; s.err == nil && s.to.Before(t.from) && later != nil && (saw == nil || saw.Place > later.Place) {
				j.complain(takenInOrder, "%s has overtaken %s", t.Path, s.Path)
			}
		}
	}
}
