package suspects

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/chans"
)

// The leader of a held attempt ends its pause, and notices its end. For a held turn it only parks the instance, so the
// warden does both.

const (
	// gatherPause lets changes gather.
	gatherPause = 100 * time.Millisecond
	// reviewPause is the time between two looks at the held turns, while there are any.
	reviewPause = 5 * time.Second
	// maxReviewed is how many held instances one look checks for their end.
	maxReviewed = 64
)

// wake says that a record of a turn has changed. It does not block.
func (t *TurnWarden) wake() { chans.Signal(t.changed) }

// noteRefusal has the leaders ask again when the pause of a subject is over. Call with mu held.
func (t *TurnWarden) noteRefusal(s subject) {
	if !t.refused[s] {
		t.refused[s] = true
		t.wake()
	}
}

// review saves and tells the changes of turns, and ends their holds, until the node stops. It sleeps while none is held.
func (t *TurnWarden) review() {
	var due <-chan time.Time
	for {
		select {
		case <-t.cfg.Ctx.Done():
			return
		case <-t.changed:
			t.warden.saveTurns()
			t.warden.tellNews()
		case <-due:
			due = nil
			t.clearEnded()
		}
		if waiting := t.endPauses(); due == nil && (waiting || len(t.heldTurns()) > 0) {
			due = time.After(reviewPause)
		}
		chans.Sleep(t.cfg.Ctx, gatherPause)
	}
}

// endPauses has the leaders ask again if a refusal is over. It reports whether others still last.
func (t *TurnWarden) endPauses() (waiting bool) {
	t.mu.Lock()
	before, now := len(t.refused), time.Now()
	maps.DeleteFunc(t.refused, func(s subject, _ bool) bool { return !t.table.get(s).pauses("", now) })
	maps.DeleteFunc(t.waits, func(s subject, _ *wait) bool { return t.table.get(s).Level == 0 })
	left := len(t.refused)
	t.mu.Unlock()
	if left < before {
		t.cfg.Released()
	}
	return left > 0
}

// clearEnded clears the held instances that have nothing left to run.
func (t *TurnWarden) clearEnded() {
	ctx, cancel := context.WithTimeout(t.cfg.Ctx, reviewPause)
	defer cancel()
	held := t.heldTurns()
	for _, s := range held[:min(len(held), maxReviewed)] {
		if s.Kind != turnKind || s.isName() {
			continue
		}
		if _, _, ended, err := t.lookUp(ctx, api.InstanceRef{Hub: s.Hub, ID: s.Instance}, ""); ended || errors.Is(err, api.ErrNotFound) {
			t.clearInstance(s)
		}
	}
}

// lookUp returns the subject of an instance, without its kind and program. parked says that it waits for a try.
func (t *TurnWarden) lookUp(ctx context.Context, ref api.InstanceRef, run api.Run) (s subject, parked, ended bool, err error) {
	s = subject{Hub: ref.Hub, Instance: ref.ID}
	isHeld := func(c history.Cause) bool { return c.State == history.CodeEndsProcess }
	if entity, _ := ref.ID.Entity(); ref.ID.IsEntity() {
		e, err := t.Instances.Entity(ctx, api.EntityStatusRequest{Entity: ref})
		s.Name = "@" + entity
		return s, slices.ContainsFunc(e.Causes, isHeld), err == nil && e.Backlog == 0, err
	}
	in, err := t.Instances.Status(ctx, api.StatusRequest{Instance: ref, Run: run})
	s.Name, s.Version = in.Name, in.Version
	return s, slices.ContainsFunc(in.Causes, isHeld), err == nil && in.Status.Ended(), err
}

// heldTurns returns the turns that are held in this program, or on workers that may still run them.
func (t *TurnWarden) heldTurns() []subject {
	return t.table.held(func(s subject) bool {
		if code, ok := strings.CutPrefix(s.Program, goWorkers); ok {
			return t.cfg.Connected(history.WorkOf(s.Hub, s.Name, ""), code)
		}
		return s.Kind != activityKind && (s.Program == t.cfg.Code || s.Program == sdkWorkers)
	})
}

// holdsOf returns the held subjects that concern an instance, in any program: its own, and its names.
func (t *TurnWarden) holdsOf(of subject) []subject {
	return t.table.held(func(s subject) bool {
		if s.isName() {
			return s.Kind != activityKind && s.Name == of.Name && s.Version == of.Version && (s.Hub == "" || s.Hub == of.Hub)
		}
		return s.Hub == of.Hub && s.Instance == of.Instance
	})
}

// errNotHeld is a [api.ErrStale].
var errNotHeld error = notHeldError{}

type notHeldError struct{}

func (notHeldError) Error() string { return "its code is not quarantined" }
func (notHeldError) Unwrap() error { return api.ErrStale }

// lookUpHeld returns the subject of an instance that is held, or whose query is; otherwise errNotHeld.
func (t *TurnWarden) lookUpHeld(ctx context.Context, ref api.InstanceRef, run api.Run) (subject, error) {
	s, parked, _, err := t.lookUp(ctx, ref, run)
	if err == nil && !parked && !slices.ContainsFunc(t.holdsOf(s), func(held subject) bool { return held.Kind == queryKind }) {
		err = errNotHeld
	}
	return s, err
}

// Retry gives an orchestration or an entity a try, if it is held or its query is. The nodes learn of it in a moment.
// The error is [api.ErrStale] for any other instance.
func (t *TurnWarden) Retry(ctx context.Context, ref api.InstanceRef, run api.Run) error {
	s, err := t.lookUpHeld(ctx, ref, run)
	if err == nil {
		t.retry(s)
	}
	return err
}

// PreviewRetry says what [TurnWarden.Retry] would do.
func (t *TurnWarden) PreviewRetry(ctx context.Context, ref api.InstanceRef) (history.Preview, error) {
	s, err := t.lookUpHeld(ctx, ref, "")
	switch {
	case errors.Is(err, errNotHeld):
		return history.Preview{Refusal: "Its code is not quarantined."}, nil
	case err != nil:
		return history.Preview{}, err
	}
	return history.Preview{Consequences: []string{
		fmt.Sprintf("The code of %s runs again in a few seconds.", s.code()),
		"If the cause is still there, it ends one or two more processes, and is quarantined again.",
	}}, nil
}

// Resolved says that an operator has ended the next operation of an entity. The operations behind it get a try.
func (t *TurnWarden) Resolved(entity api.InstanceRef) {
	name, _ := entity.ID.Entity()
	t.retry(subject{Name: "@" + name, Hub: entity.Hub, Instance: entity.ID})
}

// retry ends the pauses that concern an instance. It becomes a suspect, so it goes before the others of its name.
func (t *TurnWarden) retry(of subject) {
	for _, held := range t.holdsOf(of) {
		own := held
		own.Hub, own.Instance = of.Hub, of.Instance
		for _, s := range slices.Compact([]subject{own, held}) {
			t.warden.change(s, func(r *record, now time.Time) bool {
				r.Level, r.Suspected, r.Until = max(r.Level, turnSuspect), now, time.Time{}
				return true
			})
		}
	}
	t.cfg.Released()
}
