//go:build long

package outcomes

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
)

// holdTime is how long the limiter of steps that are Held stays closed after the start.
const holdTime = 8 * time.Second

// order is one run of a program, with its callers and its operator. It is safe for concurrent use.
type order struct {
	*trial
	name      string
	program   Program
	steps     tree
	ledger    ledger
	asking    atomic.Int32  // requests of fates that are under way
	ending    chan struct{} // tells a waiting caller that a chat is in its last turn
	relayDied atomic.Bool
	rate      atomic.Int64 // that the present code declares
	sendings  atomic.Int32 // numbers the values of messages
	revised   atomic.Bool  // the code has the fix
	scheduled sync.Map     // the newest run of a schedule that has reached a step, by path
	operator

	mu       sync.Mutex // guards the fields below
	root     reprise.InstanceID
	come     map[string]bool // moments
	met      []Feature
	canceled time.Time
	keys     keyService
	replies  map[string][]receipt       // to updates, by path; a rewind must keep to them
	raised   map[string]bool            // the events that a rewind must not lose, by path
	messages map[string][]sentMessage   // by path
	unheard  map[string]bool            // the run may have a later update than the last acknowledged one, by path
	purged   map[reprise.InstanceID]run // the last status of each
	oldJobs  []string                   // the paths of the jobs that have run under the old rules
	notes    []note
	problems []Problem
}

// tree has the steps of a program by their paths.
type tree map[string]Step

// around reports whether a step, or a block around it, has one of the features.
func (t tree) around(path string, some ...Feature) bool {
	for end := range len(path) + 1 {
		if under(path, path[:end]) && t[path[:end]].has(some...) {
			return true
		}
	}
	return false
}

func newOrder(r *trial, p Program) *order {
	o := &order{trial: r, name: fmt.Sprint("p", p.Number), program: p, steps: tree{}, come: map[string]bool{}, met: slices.Clone(r.with)}
	o.program.Steps, o.root = named(o.name, p.Steps), reprise.InstanceID(o.name)
	o.ending, o.purged = make(chan struct{}), map[reprise.InstanceID]run{}
	o.tally, o.raised, o.replies = Tally{}, map[string]bool{}, map[string][]receipt{}
	o.messages, o.unheard = map[string][]sentMessage{}, map[string]bool{}
	o.ledger.owners = map[reprise.InstanceID][]reprise.InstanceID{o.root: nil}
	for _, s := range flat(o.program.Steps) {
		o.steps[s.Path] = s
	}
	return o
}

// run starts the program, and has it judged whenever it has ended: at first, and after each repair.
func (o *order) run() {
	time.Sleep(time.Duration(o.program.Number) * stagger)
	e := &evidence{program: o.program, steps: o.steps, canary: o.canary, twoReleases: o.twoReleases, began: time.Now()}
	defer o.noteTroubles(e)
	if o.program.Scene != "" {
		o.play(e)
		return
	}
	if err := o.place(); err != nil {
		o.complain(callsSucceed, "start: %v", err)
	}
	for repairs := o.program.Then; o.sound(); {
		if len(repairs) > 0 && repairs[0].Do == Interrupt {
			o.interrupt(repairs[0], e)
			repairs = repairs[1:]
			continue
		}
		if o.await() && o.gather(e) {
			e.judge(o.complain)
		} else if o.blocked.ID != "" && !o.advised {
			o.unblock(e)
			continue
		}
		for len(repairs) > 0 && o.sound() && !o.repair(repairs[0], e) {
			repairs = repairs[1:]
		}
		if len(repairs) == 0 {
			break
		}
		repairs = repairs[1:]
	}
}

func (o *order) noteTroubles(e *evidence) {
	for _, t := range o.troublesSince(e.began) {
		o.mu.Lock()
		if e.ended.IsZero() || t.from.Before(e.ended) {
			o.met = append(o.met, t.fate)
		}
		o.notes = append(o.notes, note{t.from, fmt.Sprint(t.fate, " of ", t.host)})
		o.mu.Unlock()
	}
}

func (o *order) place() error {
	if slices.Contains(o.program.features(), Held) {
		l := heldLimiter(o.name)
		if _, err := o.client.Limiters().Change(o.ctx, history.LimiterChange{Limiter: l.Name(), Set: history.RateSettings{Calls: new(l.Rates().Calls)}}); err != nil {
			return err
		}
		if _, err := o.client.Limiters().Change(o.ctx, history.LimiterChange{Limiter: l.Name(), Hold: true, HoldFor: holdTime}); err != nil {
			return err
		}
	}
	if o.accountIsHeld() {
		if _, err := client.Run(o.ctx, o.client, blocker, o.name); err != nil {
			return err
		}
	}
	opts := []client.StartOption{client.WithID(o.currentRoot())}
	if o.program.Queued {
		o.meet(Queued)
		opts = append(opts, client.InQueue(queues[0], "all"))
	}
	_, err := client.Run(o.ctx, o.client, interpret, job{Path: o.name, Steps: o.program.Steps}, opts...)
	return err
}

// await sends the messages that the program needs, and reports whether all its instances and requests have ended.
func (o *order) await() bool {
	ctx, cancel := context.WithTimeout(o.ctx, o.patience)
	defer o.sendAll(ctx)()
	defer cancel()
	for {
		before, _, ids := o.ledger.read()
		for _, id := range ids {
			if err := o.awaitEnd(ctx, id); errors.Is(err, errBlocked) {
				return false
			} else if err != nil && !errors.Is(err, client.ErrNotFound) && !errors.Is(err, client.ErrReplaced) {
				why, problem := o.client.Why(o.ctx, id)
				o.complain(runsEnd, "%s: %v: %q", id, errors.Join(err, problem), why.Sentences)
				return false
			}
		}
		quiet := time.Now()
		time.Sleep(longLimit) // signals, late attempts and delayed fates arrive
		after, _, more := o.ledger.read()
		runs := slices.ContainsFunc(after, func(q request) bool { return q.to.IsZero() })
		if !runs && len(after) == len(before) && len(more) == len(ids) && o.asking.Load() == 0 && o.troublesSince(quiet) == nil && !o.accountIsBusy() {
			return true
		}
	}
}

// sendAll begins to send the messages that the program needs. wait returns when the senders have, after the end of ctx.
func (o *order) sendAll(ctx context.Context) (wait func()) {
	var callers sync.WaitGroup
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, s := range o.steps {
		tardy := s.has(Tardy) && s.has(Within, Impatient) && o.made == nil
		if s.has(Event, Update, Handler) && !o.raised[s.Path] && !tardy {
			callers.Go(func() { o.send(ctx, s) })
		}
	}
	return callers.Wait
}

func (o *order) usesAccount() bool {
	return overlap(o.program.features(), features{Book, Award, Signal, Transfers})
}

// accountIsHeld reports whether the first rewind shall come while another run locks the account.
func (o *order) accountIsHeld() bool {
	return o.made == nil && slices.ContainsFunc(flat(o.program.Steps), func(s Step) bool { return s.Do == Book && s.has(Held) })
}

func (o *order) accountIsBusy() bool {
	if !o.usesAccount() || o.accountIsHeld() {
		return false
	}
	why, err := o.client.Why(o.ctx, accountOf(o.name).ID())
	return err == nil && len(why.Chain) > 0
}

// send sends the message of a step. It repeats an update that was not taken, for example before a continue-as-new.
func (o *order) send(ctx context.Context, s Step) {
	root, value := o.currentRoot(), receipt(fmt.Sprint(s.Path, "#", o.sendings.Add(1)))
	for wait := lag / 2; pause(ctx, wait); wait = min(2*wait, 10*lag) {
		sent := sentMessage{value, time.Now()}
		if s.Do == Event {
			if s.has(Garbled) {
				o.sendGarbage(ctx, s)
			}
			if err := client.Raise(ctx, o.client, root, eventOf(s), value); ctx.Err() == nil {
				o.tolerate("raise "+s.Path, err)
				o.mu.Lock()
				if o.raised[s.Path] = err == nil; err == nil {
					o.messages[s.Path] = append(o.messages[s.Path], sent)
				}
				o.mu.Unlock()
			}
			return
		}
		reply, err := client.Update(ctx, o.client, root, updateOf(s), value)
		o.note("update %s: %q, %v", s.Path, reply, err)
		o.mu.Lock()
		if o.unheard[s.Path] = err != nil && (o.unheard[s.Path] || !errors.Is(err, client.ErrNotTaken)); err == nil {
			o.replies[s.Path], o.messages[s.Path] = append(o.replies[s.Path], reply), append(o.messages[s.Path], sent)
		}
		if o.mu.Unlock(); err == nil {
			return
		}
	}
}

// repair reports whether the cluster has accepted a repair, which begins a new life of the program.
func (o *order) repair(r Repair, e *evidence) bool {
	old := o.currentRoot()
	if r.Do != Interrupt { // whose run goes on while the operator reads
		o.ledger.setLife(e.life() + 1)
	}
	var err error
	switch r.Do {
	case Rerun, RerunFirst, RerunLast, RerunWithParents, RerunChild, Interrupt:
		err = o.rerun(old, r, e)
	case Rewind, RewindRedo, RewindKeep, RewindFrom:
		o.sweep(e)
		if err = o.rewind(old, r, choices[r.Do]); errors.Is(err, client.ErrRefused) && o.overrules() {
			if err = o.rewind(old, r, choices[r.Do].AllowRepeats()); err == nil {
				e.withRepeats = append(e.withRepeats, e.life()+1)
			}
		}
	case Restart:
		err = o.startAnew(e, func(repeats bool) (err error) {
			if repeats {
				_, err = o.client.Restart(o.ctx, old, client.AllowRepeats())
			} else {
				_, err = o.client.Restart(o.ctx, old)
			}
			return err
		})
	case Fork, ForkRedo:
		id := old + "f"
		o.ledger.own(id, old)
		o.enrol(id, nil)
		o.setRoot(id)
		event := max(1, int(e.runs[old].HistoryEvents-1)*(10-r.Back)/10)
		err = o.startAnew(e, func(repeats bool) error {
			if repeats {
				return fork(o.ctx, o.client, old, event, id, choices[r.Do].AllowRepeats())
			}
			return fork(o.ctx, o.client, old, event, id, choices[r.Do])
		})
	}
	if o.tolerate(string(r.Do), err); err != nil {
		o.setRoot(old)
		o.ledger.setLife(e.life())
		return false
	}
	if o.meet(r.Do); r.Do == Restart || o.currentRoot() != old {
		o.mu.Lock()
		clear(o.raised)
		clear(o.replies)
		clear(o.messages)
		o.mu.Unlock()
	}
	e.repairs, o.blocked, o.advised = append(e.repairs, r.Do), client.Instance{}, false
	return true
}

// startAnew sends a restart or a fork. It allows repeats only after a refusal, and only an operator who may overrule does.
func (o *order) startAnew(e *evidence, send func(repeats bool) error) error {
	err := send(false)
	if err == nil {
		o.tally[noFlag]++
	}
	if errors.Is(err, client.ErrRefused) && (!slices.Contains(o.with, Reruns) || slices.Contains(o.with, Overrules)) {
		if err = send(true); err == nil {
			e.withRepeats = append(e.withRepeats, e.life()+1)
		}
	}
	return err
}

func fork(ctx context.Context, c *client.Client, id reprise.InstanceID, event int, as reprise.InstanceID, undone history.Undone) error {
	_, err := c.ForkWith(ctx, id, event, client.ForkOptions{ID: as, Undone: undone})
	return err
}

// enrol notes an instance of the program.
//
//reprisevet:ignore no decision depends on it
func (o *order) enrol(id reprise.InstanceID, parent *history.ParentInstance) {
	if o.ledger.own("", id); parent != nil {
		o.ledger.own(parent.Instance, id)
	}
}

func (o *order) currentRoot() reprise.InstanceID {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.root
}

func (o *order) setRoot(id reprise.InstanceID) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.root = id
}

func (o *order) meet(f Feature) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.met = append(o.met, f)
}

// tolerate notes the answer to a request that the cluster may refuse. Any other error is a problem.
func (o *order) tolerate(request string, err error) {
	o.note("%s: error %v", request, err)
	answers := []error{client.ErrRefused, client.ErrEnded, client.ErrExpired, client.ErrNotFound, client.ErrReplyGone}
	if err != nil && o.ctx.Err() == nil && !slices.ContainsFunc(answers, func(answer error) bool { return errors.Is(err, answer) }) {
		o.complain(callsSucceed, "%s: %v", request, err)
	}
}
