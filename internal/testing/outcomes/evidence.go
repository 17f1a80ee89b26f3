//go:build long

package outcomes

import (
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
)

// report is what the code of one instance saw, by path. The path of its job has its own end.
type report map[string]*sight

// sight is what the code saw of one step.
type sight struct {
	Receipt   receipt `json:",omitempty"`
	Asked     receipt `json:",omitempty"` // the input of an update
	Announced bool    `json:",omitempty"` // the receipt was published
	Error     string  `json:",omitempty"` // for people
	Causes    cause   `json:",omitempty"` // 0 after a success
	// SagaFailed says that the step belongs to a saga that has failed, and ToCheck that its error calls for a person.
	SagaFailed bool `json:",omitempty"`
	ToCheck    bool `json:",omitempty"`
	// Saga is the path of its saga, Place its number there, and GivenUp the time at which its function failed.
	Saga      string    `json:",omitempty"`
	Place     int       `json:",omitempty"`
	GivenUp   time.Time `json:",omitzero"`
	TakenBack bool      `json:",omitempty"`

	From, To time.Time `json:",omitzero"`
	Ended    int       `json:",omitempty"` // counts the steps of an execution as the code leaves them, from 1
	Unseen   bool      `json:",omitempty"` // the code has not awaited its future
	Canceled bool      `json:",omitempty"` // its scope was, at its end
	Release  release   `json:",omitempty"` // of the code

	// BlockReturned is set for a sleep that has outlasted the function of a block around it.
	BlockReturned time.Time `json:",omitzero"`
	// Overdue is set for a step that has outlasted such a function by ten minutes, with no shield between them, or that of its saga.
	Overdue bool `json:",omitzero"`
}

// open reports whether the report lacks the outcome of a step of the interpreter.
func (s *sight) open() bool { return s.Ended == 0 || s.Unseen }

// cause is a set of things that code can find in an error.
type cause uint

const (
	failed cause = 1 << iota // any error
	refused
	passing // trouble of a service that the next request does not have
	timedOut
	canceled
	terminated
	unknownOutcome
	neverBegan
	panicked
	badPayload
	troubled // an error without a code
)

func (r report) of(path string) *sight {
	if r[path] == nil {
		r[path] = &sight{}
	}
	return r[path]
}

func (s *sight) end(err error) {
	if err == nil {
		return
	}
	s.Error, s.Causes = err.Error(), failed
	s.Error = s.Error[:min(len(s.Error), 200)]
	add := func(c cause, found bool) {
		if found {
			s.Causes |= c
		}
	}
	add(refused, errors.Is(err, errRefused) || errors.Is(err, errGivenUp) || errors.Is(err, errHalfDone))
	add(passing, errors.Is(err, errBusy) || errors.Is(err, errNoAnswer))
	add(troubled, isOutage(err))
	add(timedOut, errors.Is(err, reprise.ErrTimeout))
	add(canceled, errors.Is(err, reprise.ErrCanceled))
	add(terminated, errors.Is(err, reprise.ErrTerminated))
	add(unknownOutcome, errors.Is(err, reprise.ErrOutcomeUnknown))
	add(neverBegan, errors.Is(err, reprise.ErrNotBegun))
	add(panicked, errors.As(err, new(*reprise.PanicError)))
	add(badPayload, errors.As(err, new(*reprise.PayloadError)))
}

func (s *sight) is(c cause) bool { return s.Causes&c != 0 }

// mayHaveActed reports whether the code must reckon with an effect.
func (s *sight) mayHaveActed() bool {
	return !s.is(failed) || s.Unseen || s.is(unknownOutcome) || s.is(timedOut|canceled|terminated|panicked|badPayload) && !s.is(neverBegan)
}

// evidence is all that the judge knows of a program that has ended. Each repair begins another life of the program.
type evidence struct {
	program      Program
	steps        tree
	canary       bool
	twoReleases  bool
	canceled     time.Time // when the first cancellation was acknowledged
	began, ended time.Time
	stopped      time.Time // when the last rerun has ended a life
	repairs      []Feature
	withRepeats  []int // the lives that began with a repair which allowed repeats
	// The operator has named steps that had succeeded. redone has their paths, and writtenOff their old effects, which
	// effects lacks.
	redone       []string
	writtenOff   []effect
	outdated     []receipt // see [operator]
	keptFailures []string
	parks        []park
	oldJobs      []string
	met          []Feature
	troubles     []trouble

	requests   []request
	effects    []effect // of services, and then those of booked
	booked     []effect // of the entity
	points     int
	undoing    []stepOfRun
	root       reprise.InstanceID
	runs       map[reprise.InstanceID]run
	replies    map[string][]receipt
	raised     map[string][]sentMessage // the acknowledged messages, by path; only for guests
	undosShown int                      // in the history of the root, after a repair

	// Only scenes have the rest.
	sent    []sending
	dropped int                       // the events for a chat that the task hub lists
	moved   int                       // those that it lists because their run was replaced; the status has them, too
	read    [2][]client.Item[receipt] // what each reader of the stream has
}

// run is what callers are told about an instance.
type run struct {
	client.Instance
	unread   int // see [order.countUnread]
	moved    int // for a run that was purged: that of [evidence] before the purge, which deletes the list
	life     int // in which it has ended
	job      job
	seen     report // nil if the code has not come to its end
	kept     []receipt
	streamed []receipt
	passed   []string
}

func (e *evidence) life() int { return len(e.repairs) }

// lifeAt returns the life of something that is new since the last reading. A run goes on while the operator reads its
// plan, so that may be the life before. The zero time stands for the present one.
func (e *evidence) lifeAt(t time.Time) int {
	if !t.IsZero() && t.Before(e.stopped) {
		return e.life() - 1
	}
	return e.life()
}

// descends reports whether an instance is another one, or below it.
func (e *evidence) descends(id, from reprise.InstanceID) bool {
	return id == from || id != "" && e.descends(e.runs[id].Parent, from)
}

// unreported reports whether a step may have ended after its execution had put the report into the input of the next.
func (e *evidence) unreported(r run, path string) bool {
	return e.steps.around(path, leaving...) && !slices.ContainsFunc(r.job.Steps, func(s Step) bool { return under(path, s.Path) })
}

// repeatsAllowed reports whether the operator has allowed repeats between two lives.
func (e *evidence) repeatsAllowed(from, to int) bool {
	return operatorRepeat.excuses(slices.ContainsFunc(e.withRepeats, func(life int) bool { return from < life && life <= to }))
}

// gather brings the evidence up to date, and reports whether it could.
func (o *order) gather(e *evidence) bool {
	o.mu.Lock()
	purged := maps.Clone(o.purged)
	e.root, e.met, e.replies = o.root, slices.Clone(o.met), maps.Clone(o.replies)
	e.canceled, e.parks, e.oldJobs = o.canceled, o.parks, o.oldJobs
	e.outdated, e.keptFailures = o.outdated, o.keptFailures
	if o.guests != nil {
		e.raised = maps.Clone(o.messages)
	}
	o.mu.Unlock()
	var ids []reprise.InstanceID
	e.requests, e.effects, ids = o.ledger.read()
	e.troubles, e.undoing = o.troublesSince(e.began), o.ledger.undoOrder(nil)
	if o.guests != nil { // a real machine can delay anything, like a planned stop
		e.troubles = append(e.troubles, trouble{fate: Stop})
	}
	problem := errors.Join(o.readAccount(e), o.readHistory(e), o.countDropped(e))
	e.effects = slices.DeleteFunc(e.effects, e.isWrittenOff)
	before := e.runs
	e.runs = map[reprise.InstanceID]run{}
	for _, id := range ids {
		r, err := o.readRun(id)
		if last, ok := purged[id]; ok && errors.Is(err, client.ErrNotFound) {
			r, err = last, nil
		}
		if errors.Is(err, client.ErrNotFound) && id != e.root { // a fork or a start that was refused
			continue
		}
		if r.life = e.lifeAt(r.Completed); r.Completed.Equal(before[id].Completed) {
			r.life = before[id].life
		} else {
			o.note("%s is %v, and saw %s", id, r.Status, []byte(r.CustomStatus))
		}
		e.runs[id], problem = r, errors.Join(problem, err)
	}
	if o.guests != nil {
		e.assumeCancellation()
	}
	if e.ended = e.runs[e.root].Completed; problem != nil {
		o.complain(callsSucceed, "read the outcome: %v", problem)
	}
	return problem == nil
}

func (o *order) readRun(id reprise.InstanceID) (r run, err error) {
	if r.Instance, err = o.client.Status(o.ctx, id); err != nil {
		return r, err
	}
	if o.program.Scene != "" {
		if len(r.CustomStatus) > 0 {
			err = json.Unmarshal(r.CustomStatus, &r.seen)
		}
		return r, errors.Join(err, o.countUnread(&r))
	}
	err = json.Unmarshal(r.Input, &r.job)
	if len(r.CustomStatus) > 0 && r.Status != history.Terminated {
		err = errors.Join(err, json.Unmarshal(r.CustomStatus, &r.seen))
	}
	if r.Status == history.Completed {
		err = errors.Join(err, json.Unmarshal(r.Output, &r.kept))
	}
	if slices.Contains(o.program.features(), Streamed) {
		err = errors.Join(err, readFinal(o, id, receipts, &r.streamed))
	}
	return r, errors.Join(err, readFinal(o, id, passed, &r.passed))
}

func readFinal[T any](o *order, id reprise.InstanceID, s reprise.Stream[T], into *[]T) (err error) {
	for item, problem := range client.Read(o.ctx, o.client, id, s, client.FinalOnly(), client.NoWait()) {
		if _, ended := errors.AsType[*client.EndedError](problem); !ended {
			*into, err = append(*into, item.Value), errors.Join(err, problem)
		}
	}
	return err
}

// countUnread counts the unread events of an ended run that the task hub lists for a person.
func (o *order) countUnread(r *run) error {
	if !r.Status.Ended() || len(r.Untaken) == 0 {
		return nil
	}
	for u, err := range o.client.Unhandled(o.ctx, history.UnhandledFilter{Kinds: []history.UnhandledKind{history.UnhandledUnread}, IDPrefix: r.ID}) {
		if err != nil {
			return err
		}
		if u.Entity == r.ID {
			r.unread += int(max(u.More, 1))
		}
	}
	return nil
}

func (o *order) countDropped(e *evidence) error {
	if e.dropped, e.moved = 0, 0; o.program.Scene != Chat {
		return nil
	}
	for f, err := range o.client.DroppedEvents(o.ctx, e.root) {
		if err != nil {
			return err
		}
		switch {
		case f.Entity != e.root:
		case strings.HasSuffix(f.Failure.Message, "a new run has replaced it"):
			e.moved++
		case f.InputBytes == 0 && strings.HasPrefix(f.Failure.Message, "the code has skipped it"): // a blank one is no sending
		default:
			e.dropped++
		}
	}
	return nil
}

func (o *order) readHistory(e *evidence) error {
	if e.undosShown = 0; e.life() == 0 {
		return nil
	}
	for event, err := range o.client.History(o.ctx, e.root, "") {
		note, problem := event.Note()
		if err := errors.Join(err, problem); err != nil {
			return err
		}
		events := []history.Event{event}
		for _, step := range note.Removed { // by a rewind
			events = append(events, step.Event)
		}
		for _, shown := range events {
			var name string
			switch body := shown.Body.(type) {
			case *history.TaskScheduled:
				name = body.Name
			case *history.LocalTaskRun:
				name = body.Name
			}
			if name == refund.Name() || name == refundBulky.Name() || name == recall.Name() {
				e.undosShown++
			}
		}
	}
	return nil
}

func (o *order) readAccount(e *evidence) error {
	if !o.usesAccount() {
		return nil
	}
	a, _, err := client.ReadEntity(o.ctx, o.client, accountOf(o.name))
	o.note("the account has %v, and %d points", a.Entries, a.Profile.Points)
	e.undoing = o.ledger.undoOrder(a.Undos)
	before := e.booked
	e.booked, e.points = nil, a.Profile.Points
	for i, entry := range a.Entries {
		f := effect{request: request{call: call{Path: entry.Path}, instance: entry.Instance, life: e.lifeAt(entry.At), from: entry.At}, receipt: entry.Receipt}
		f.void, f.voided, f.voidedAt = entry.Void, e.lifeAt(entry.VoidAt), entry.VoidAt
		if i < len(before) {
			if f.life = before[i].life; before[i].void {
				f.voided = before[i].voided
			}
		}
		e.booked = append(e.booked, f)
	}
	e.effects = append(e.effects, e.booked...)
	return err
}
