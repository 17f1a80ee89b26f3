//go:build long

package outcomes

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/chans"
)

var (
	chat   = reprise.NewOrchestrator[string, none]("chat")
	linger = reprise.NewActivity[none, none]("linger", reprise.Local())
	save   = reprise.NewActivity[none, none]("save")
	latest = reprise.NewQuery[none, time.Time]("latest") // when the execution began, or took a message
	said   = reprise.NewEvent[string]("said")
	asked  = reprise.NewUpdate[string, receipt]("asked")
)

// reopens reports whether each run of a chat completes. Other runs are never replaced: their status is evidence.
func (p Program) reopens() bool { return p.Scene == Chat && !p.has(Down, Cancel, Terminate) }

// saves reports whether a chat relies on messages that move on to its next run.
func (p Program) saves(with features) bool { return p.has(Saves) && !slices.Contains(with, OldRules) }

// chat gives each message to a service, and ends when it is idle and none is left. Its report has those that it took.
func (c code) chat(o *reprise.Orchestration, name string) error {
	program, taken, todo := c.order(name).program, report{}, []string(nil)
	changed := o.Now()
	latest.Handle(o, func(none) (time.Time, error) { return changed, nil })
	take := func(path string) error {
		if changed = o.Now(); path == "" {
			return errors.New("the code has got an event without data")
		}
		c.at(Reached, path)
		taken.of(path)
		todo = append(todo, path)
		return taken.show(o)
	}
	answer := func(path string) (receipt, error) {
		return receipt(fmt.Sprint(path, "#", o.Now().UnixMicro())), take(path)
	}
	saves := program.saves(c.order(name).with)
	if !saves {
		asked.Handle(o, answer)
	}
	for last := ""; ; {
		var err error
		if saves {
			err = c.takeOrSave(o, name, last, take, answer)
		} else {
			err = c.takeOrLook(o, name, last, take)
		}
		if err != nil || len(todo) == 0 {
			return err
		}
		for ; len(todo) > 0; last, todo = todo[0], todo[1:] {
			if _, err := act.Call(o, call{Path: todo[0]}); err != nil {
				return err
			}
		}
		if program.has(Continue) {
			c.at(Passed, last)
			return chat.ContinueAsNew(o, name)
		}
	}
}

// takeOrSave takes the oldest message. If none comes, it saves, and sees none that arrives meanwhile.
func (c code) takeOrSave(o *reprise.Orchestration, name, last string, take func(string) error, answer func(string) (receipt, error)) error {
	event, update := said.Receive(o), asked.Receive(o)
	first, err := reprise.Race(o, event, update, o.Timer(lag/2))
	switch {
	case err != nil:
		return err
	case first == 0:
		path, err := event.Await(o)
		if err != nil {
			return err
		}
		return take(path)
	case first == 1:
		u, err := update.Await(o)
		if err == nil {
			u.Reply(answer(u.In))
		}
		return err
	}
	c.beginEnd(name, last)
	_, err = save.Call(o, none{})
	return err
}

// takeOrLook takes the next event. If none comes, it looks once more.
func (c code) takeOrLook(o *reprise.Orchestration, name, last string, take func(string) error) error {
	path, err := reprise.WithTimeout(o, lag/2, said.Receive(o))
	got := err == nil
	if errors.Is(err, reprise.ErrTimeout) {
		path, got, err = c.lastLook(o, name, last)
	}
	if !got && err == nil && c.order(name).program.has(Tidies) {
		_, err = linger.Call(o, none{})
	}
	if got && err == nil {
		err = take(path)
	}
	return err
}

// beginEnd is the moment Passed of the last message.
func (c code) beginEnd(name, last string) {
	if c.order(name).tellEnding(); last != "" {
		c.at(Passed, last)
	}
}

// lastLook is the last turn of a chat, unless it finds an event.
func (c code) lastLook(o *reprise.Orchestration, name, last string) (string, bool, error) {
	program := c.order(name).program
	c.beginEnd(name, last)
	if program.has(Lingers) {
		if _, err := linger.Call(o, none{}); err != nil {
			return "", false, err
		}
	}
	if !program.has(Polls) {
		return said.TryReceive(o)
	}
	next := said.Receive(o)
	if !next.Done() {
		next.Cancel(o)
		return "", false, nil
	}
	path, err := next.Await(o)
	return path, true, err
}

//reprisevet:ignore no decision depends on it
func (o *order) tellEnding() {
	chans.Signal(o.ending)
}

func (o *order) playChat(ctx context.Context, e *evidence) error {
	d, name, opts := o.startOf(sending{})
	h, err := client.Run(ctx, o.client, d, name, opts...)
	err = cmp.Or(err, o.sendSteps(ctx, e, func(s Step) {
		if s.has(Purged) && o.program.reopens() {
			err := o.purge(ctx, h.ID())
			o.tolerate("purge", err)
			for i, earlier := range e.sent {
				e.sent[i].purged = earlier.purged || err == nil
			}
		} else if s.has(AtEnd) {
			select {
			case <-o.ending:
			case <-time.After(longLimit):
			}
		} else if s.has(AfterEnd) {
			_, err := o.client.Wait(ctx, h.ID())
			o.tolerate("wait", err)
		}
		if s.has(Blank) {
			o.tolerate("raise without data", o.client.RaiseEvent(ctx, h.ID(), said.Name(), nil))
		}
	}))
	if err != nil {
		return err
	}
	o.settle(e, judge.chat)
	for _, s := range e.sent {
		o.repeat(ctx, s)
	}
	if o.sound() {
		o.repairFirst(ctx, e)
		o.settle(e, judge.chat)
	}
	return nil
}

// repeat sends a message with an ID again, if it was acknowledged.
func (o *order) repeat(ctx context.Context, s sending) {
	if again := []sending{s}; s.has(Repeated) && s.err == nil {
		if s.purged && s.Do == RunAndUpdate {
			s.reply, s.err = "", client.ErrReplyGone
		}
		if err := o.sendBatch(ctx, again); err != nil || !errors.Is(again[0].err, s.err) || again[0].reply != s.reply {
			o.complain(repeatIsAnswered, "%s got %q, and then %q, %v", s.Path, s.reply, again[0].reply, cmp.Or(err, again[0].err))
		}
	}
}

// query asks a few times in a row. A new execution must answer, unless something keeps it from its first turn.
func (o *order) query() error {
	var before time.Time
	for range 4 {
		began := time.Now()
		at, err := client.Query(o.ctx, o.client, o.currentRoot(), latest, none{})
		switch {
		case errors.Is(err, client.ErrNotFound) && o.program.has(Purged):
		case errors.Is(err, client.ErrNoHandler) && o.program.has(Queued, Suspend, Stall, Cancel, Terminate):
		case err != nil && queryFails.excuses(o.program.has(CodecOutage)):
		case errors.Is(err, client.ErrUnbound) && queryFails.excuses(o.troublesSince(began.Add(-downtime)) != nil):
		case err != nil:
			o.complain(callsSucceed, "%v", err)
		case at.Before(before):
			o.complain(laterIsLater, "a query saw the state of %v, and the next one that of %v", before, at)
		default:
			before = at
		}
	}
	return nil
}

func (j judge) chat() {
	j.sceneEnds(nil)
	end, saves := j.runs[j.root], j.program.saves(j.met)
	heard := map[string][]int{}
	for i, f := range j.effects {
		heard[f.Path] = append(heard[f.Path], i)
	}
	var missing, unsure []string
	owed := false // a run that completes must have taken one of the missing
	for _, s := range j.sent {
		switch n := len(heard[s.Path]); {
		case mayHaveTaken.excuses(n == 1 && j.effects[heard[s.Path][0]].life > 0 && j.rewoundSince(0) && j.metLostTurn(s)):
		case n > 1 || n > 0 && s.err != nil:
			j.complain(messageCountsOnce, "%s was received %d times, and its sender got the error %v", s.Path, n, s.err)
		case s.err != nil && s.Do != Raise && end.Status == history.Completed && j.life() == 0:
			j.complain(callsSucceed, "%s: %v", s.Path, s.err)
		case s.err != nil && s.by == ByOutbox: // the status shows it, too, until its run is replaced
			unsure = append(unsure, s.Path)
		case n == 1 || s.err != nil || end.Status != history.Completed && end.seen[s.Path] != nil:
		case s.Do == RunAndUpdate && s.answered() && end.Status == history.Terminated && j.life() > 0:
			// Its reply shows that it was received. The rewound code was ended before it got there again.
		case !s.answered() && (s.Do == Raise || !j.program.reopens()): // it may have found no open run
			if s.purged {
				unsure = append(unsure, s.Path)
			} else {
				missing = append(missing, s.Path)
			}
		case staysUntaken.excuses(saves && s.Do == Raise):
			if s.purged { // that status may be gone
				unsure = append(unsure, s.Path)
			} else {
				missing = append(missing, s.Path)
			}
		default:
			missing, owed = append(missing, s.Path), true
		}
		for _, t := range j.sent {
			handled := t.Do == RunAndUpdate && s.Do != RunAndUpdate && !saves // a handler does not wait until the code takes older events
			if a, b := heard[s.Path], heard[t.Path]; s.before(t) && s.Do != Signal && t.Do != Signal && !handled && a != nil && b != nil && a[0] > b[0] {
				j.complain(laterIsLater, "%s was received before %s", t.Path, s.Path)
			}
		}
	}
	if left := history.CountUntakenEvents(end.Untaken); end.Status.Ended() && end.unread < left {
		j.complain(messageCountsOnce, "%s has left %d events unread, and %d wait for a person", end.ID, left, end.unread)
	}
	shown, replaced := j.dropped, 0
	for _, u := range end.Untaken {
		if u.Replaced {
			replaced++
		}
		if !u.Update && u.Bytes > 0 {
			shown++
		} else if !u.Update && u.Skipped == "" && end.Status == history.Completed && !staysUntaken.excuses(saves) {
			j.complain(blankIsSkipped, "%s has completed, and not looked at %+v", end.ID, u)
		}
	}
	if max(j.moved, end.moved) < replaced {
		j.complain(messageCountsOnce, "the runs that %s has replaced have left %d events unread, and %d wait for a person", end.ID, replaced, j.moved)
	}
	if shown < len(missing) || shown > len(missing)+len(unsure) || owed && end.Status == history.Completed {
		j.complain(messageCountsOnce, "%s is %v with %d untaken or dropped events; it has not received %v, nor the unanswered %v", end.ID, end.Status, shown, missing, unsure)
	}
}

// metLostTurn reports whether the caller of an update was told that it may have had an effect, after a host was lost.
func (j judge) metLostTurn(s sending) bool {
	return s.Do == RunAndUpdate && errors.Is(s.err, client.ErrEnded) && !errors.Is(s.err, client.ErrNotTaken) && j.hostLost(s.from, s.to)
}
