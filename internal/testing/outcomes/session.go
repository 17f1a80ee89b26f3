//go:build long

package outcomes

import (
	"context"
	"slices"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
)

const (
	// entityStay is how long idle entities stay in a case with sessions.
	entityStay = 10 * time.Second
	// A new leader lets nothing expire before firstSweep, and then looks every sweepPause.
	firstSweep, sweepPause = time.Minute, 5 * time.Second
)

var holder = reprise.NewOrchestrator[string, use]("holder")

// use bounds the time in which a step has kept its entity from expiring: it began by Began, and lasted until Lasted at least.
type use struct{ Began, Lasted time.Time }

// hold books a step, and keeps the lock for longer than an idle entity stays.
func hold(o *reprise.Orchestration, path string) (u use, err error) {
	err = reprise.Critical(o, reprise.Lock(accountOf(path)), func(section *reprise.Section) error {
		u = use{o.Now(), o.Now().Add(2 * entityStay)}
		if _, err := reprise.Do(section, accountOf(path), operationOf[profile2](Book), entry{Path: path}); err != nil {
			return err
		}
		return o.Sleep(2 * entityStay)
	})
	return u, err
}

// playSession uses an account with pauses, and reads it after each step. Reading does not count as a use.
func (o *order) playSession(ctx context.Context, _ *evidence) error {
	time.Sleep(firstSweep)
	var had []string
	expires := time.Now() // at the earliest
	for i, s := range o.program.Steps {
		switch {
		case s.has(AfterEnd):
			if left, err := o.watchAccount(ctx, func(paths []string) bool { return paths == nil }); err != nil {
				o.complain(idleExpires, "the account still has %v: %v", left, err)
				return nil
			} else if time.Now().Before(expires) && had != nil {
				o.complain(stateIsKept, "%v has expired %v early", had, time.Until(expires))
			}
			had = nil
		case s.has(AtEnd): // some of the programs meet the sweep
			time.Sleep(time.Until(expires) + time.Duration(o.program.Number*(i+1))*stagger%sweepPause)
		default:
			time.Sleep(time.Until(expires) - lag)
		}
		u, err := o.useAccount(ctx, s)
		if err != nil {
			return err
		}
		added := []string{s.Path}
		if s.Do == Peek {
			added = nil
		}
		has, err := o.watchAccount(ctx, func(paths []string) bool { return s.Do != Signal || slices.Contains(paths, s.Path) })
		o.note("after %s the account has %v", s.Path, has)
		expiredBefore := !u.Began.Before(expires) && slices.Equal(has, added)
		expiredAfter := time.Since(u.Lasted) >= entityStay && has == nil
		if err != nil || !expiredBefore && !expiredAfter && !slices.Equal(has, slices.Concat(had, added)) {
			o.complain(stateIsKept, "the account had %v, and has %v after %s: error %v", had, has, s.Path, err)
			return nil
		}
		had, expires = has, u.Lasted.Add(entityStay)
	}
	return nil
}

// useAccount returns when the cluster has acknowledged a step.
func (o *order) useAccount(ctx context.Context, s Step) (u use, err error) {
	if p := o.processOf(o.nodes[o.program.Number%nodeCount]); p != nil {
		code{o.trial, p}.at(Reached, s.Path)
		defer code{o.trial, p}.at(Passed, s.Path)
	}
	o.note("sending %s", s.Path)
	ref, op, in := accountOf(s.Path), operationOf[profile2](s.Do), entry{Path: s.Path}
	switch u.Lasted = time.Now(); {
	case s.Do == Book && s.has(Locked):
		h, err := client.Run(ctx, o.client, holder, s.Path)
		if err != nil {
			return u, err
		}
		return h.Result(ctx)
	case s.Do == Signal && s.has(Timed):
		u.Lasted = u.Lasted.Add(2 * entityStay)
		err = client.Signal(ctx, o.client, ref, op, in, client.WithSignalAt(u.Lasted))
	case s.Do == Signal:
		err = client.Signal(ctx, o.client, ref, op, in)
	default:
		_, err = client.CallEntity(ctx, o.client, ref, op, in)
	}
	u.Began = time.Now()
	return u, err
}

// watchAccount reads the paths of the account's entries until they fit. With an error, it returns the last ones.
func (o *order) watchAccount(ctx context.Context, fit func([]string) bool) (paths []string, _ error) {
	for ; ; time.Sleep(entityStay / 4) { // polls in simulated time
		a, _, err := client.ReadEntity(ctx, o.client, accountOf(o.name))
		if err != nil {
			return paths, err
		}
		paths = nil
		for _, e := range a.Entries {
			paths = append(paths, e.Path)
		}
		if fit(paths) {
			return paths, nil
		}
	}
}
