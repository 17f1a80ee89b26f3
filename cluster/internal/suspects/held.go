package suspects

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/chans"
	"github.com/reprise-run/reprise/partition/leader"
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

// reviewTurns says that a record of a turn has changed. It does not block.
func (w *Warden) reviewTurns() { chans.Signal(w.turnsChanged) }

// noteRefusal has the leaders ask again when the pause of a subject is over. Call with mu held.
func (w *Warden) noteRefusal(s subject) {
	if !w.refused[s] {
		w.refused[s] = true
		w.reviewTurns()
	}
}

// review saves and tells the changes of turns, and ends their holds, until the node stops. It sleeps while none is held.
func (w *Warden) review() {
	var due <-chan time.Time
	for {
		select {
		case <-w.cfg.Ctx.Done():
			return
		case <-w.turnsChanged:
			w.saveTurns()
			w.tellNews()
		case <-due:
			due = nil
			w.clearEnded()
		}
		if waiting := w.endPauses(); due == nil && (waiting || len(w.heldTurns()) > 0) {
			due = time.After(reviewPause)
		}
		chans.Sleep(w.cfg.Ctx, gatherPause)
	}
}

// endPauses has the leaders ask again if a refusal is over. It reports whether others still last.
func (w *Warden) endPauses() (waiting bool) {
	w.mu.Lock()
	before, now := len(w.refused), time.Now()
	maps.DeleteFunc(w.refused, func(s subject, _ bool) bool { return !w.table.get(s).pauses("", now) })
	maps.DeleteFunc(w.waits, func(s subject, _ *wait) bool { return w.table.get(s).Level == 0 })
	left := len(w.refused)
	w.mu.Unlock()
	if left < before {
		w.cfg.Released()
	}
	return left > 0
}

// clearEnded clears the held instances that have nothing left to run.
func (w *Warden) clearEnded() {
	ctx, cancel := context.WithTimeout(w.cfg.Ctx, reviewPause)
	defer cancel()
	held := w.heldTurns()
	for _, s := range held[:min(len(held), maxReviewed)] {
		if s.Kind != turnKind || s.isName() {
			continue
		}
		if _, _, ended, err := w.lookUp(ctx, leader.InstanceRef{Hub: s.Hub, ID: s.Instance}, ""); ended || errors.Is(err, leader.ErrNotFound) {
			w.clearInstance(s)
		}
	}
}

// lookUp returns the subject of an instance, without its kind and program. parked says that it waits for a try.
func (w *Warden) lookUp(ctx context.Context, ref leader.InstanceRef, run leader.Run) (s subject, parked, ended bool, err error) {
	s = subject{Hub: ref.Hub, Instance: ref.ID}
	isHeld := func(c history.Cause) bool { return c.State == history.CodeEndsProcess }
	if entity, _ := ref.ID.Entity(); ref.ID.IsEntity() {
		e, err := w.Instances.Entity(ctx, leader.EntityStatusRequest{Entity: ref})
		s.Name = "@" + entity
		return s, slices.ContainsFunc(e.Causes, isHeld), err == nil && e.Backlog == 0, err
	}
	in, err := w.Instances.Status(ctx, leader.StatusRequest{Instance: ref, Run: run})
	s.Name, s.Version = in.Name, in.Version
	return s, slices.ContainsFunc(in.Causes, isHeld), err == nil && in.Status.Ended(), err
}

// held returns the subjects that are held and fit: names first, and then by name and instance.
func (w *Warden) held(fits func(subject) bool) (all []subject) {
	for s, r := range w.table.all() {
		if r.isHeld() && fits(s) {
			all = append(all, s)
		}
	}
	slices.SortFunc(all, func(a, b subject) int {
		return cmp.Or(min(len(a.Instance), 1)-min(len(b.Instance), 1), cmp.Compare(a.Name, b.Name), cmp.Compare(a.Hub, b.Hub), cmp.Compare(a.Instance, b.Instance))
	})
	return all
}

// heldTurns returns the turns that are held in this program, or on workers that may still run them.
func (w *Warden) heldTurns() []subject {
	return w.held(func(s subject) bool {
		if code, ok := strings.CutPrefix(s.Program, goWorkers); ok {
			return w.cfg.Connected(history.WorkOf(s.Hub, s.Name, ""), code)
		}
		return s.Kind != activityKind && (s.Program == w.cfg.Code || s.Program == sdkWorkers)
	})
}

// holdsOf returns the held subjects that concern an instance, in any program: its own, and its names.
func (w *Warden) holdsOf(of subject) []subject {
	return w.held(func(s subject) bool {
		if s.isName() {
			return s.Kind != activityKind && s.Name == of.Name && s.Version == of.Version && (s.Hub == "" || s.Hub == of.Hub)
		}
		return s.Hub == of.Hub && s.Instance == of.Instance
	})
}

// errNotHeld is a [leader.ErrStale].
var errNotHeld error = notHeldError{}

type notHeldError struct{}

func (notHeldError) Error() string { return "its code is not quarantined" }
func (notHeldError) Unwrap() error { return leader.ErrStale }

// lookUpHeld returns the subject of an instance that is held, or whose query is; otherwise errNotHeld.
func (w *Warden) lookUpHeld(ctx context.Context, ref leader.InstanceRef, run leader.Run) (subject, error) {
	s, parked, _, err := w.lookUp(ctx, ref, run)
	if err == nil && !parked && !slices.ContainsFunc(w.holdsOf(s), func(held subject) bool { return held.Kind == queryKind }) {
		err = errNotHeld
	}
	return s, err
}

// Retry gives an orchestration or an entity a try, if it is held or its query is. The nodes learn of it in a moment.
// The error is [leader.ErrStale] for any other instance.
func (w *Warden) Retry(ctx context.Context, ref leader.InstanceRef, run leader.Run) error {
	s, err := w.lookUpHeld(ctx, ref, run)
	if err == nil {
		w.retry(s)
	}
	return err
}

// PreviewRetry says what [Warden.Retry] would do.
func (w *Warden) PreviewRetry(ctx context.Context, ref leader.InstanceRef) (history.Preview, error) {
	s, err := w.lookUpHeld(ctx, ref, "")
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
func (w *Warden) Resolved(entity leader.InstanceRef) {
	name, _ := entity.ID.Entity()
	w.retry(subject{Name: "@" + name, Hub: entity.Hub, Instance: entity.ID})
}

// retry ends the pauses that concern an instance. It becomes a suspect, so it goes before the others of its name.
func (w *Warden) retry(of subject) {
	for _, held := range w.holdsOf(of) {
		own := held
		own.Hub, own.Instance = of.Hub, of.Instance
		for _, s := range slices.Compact([]subject{own, held}) {
			w.change(s, func(r *record, now time.Time) bool {
				r.Level, r.Suspected, r.Until = max(r.Level, turnSuspect), now, time.Time{}
				return true
			})
		}
	}
	w.cfg.Released()
}

// maxHeldSeries bounds the series of held turns, of held attempts, and of the held names of activities.
const maxHeldSeries = 20

var (
	heldCodeMetric = prometheus.NewDesc("reprise_code_held",
		"1 for code that is quarantined because it ends the process; at most 20 series. Without instance_id, all instances of the code are quarantined.",
		[]string{"code", "taskhub", "instance_id"}, nil)
	heldActivityMetric = prometheus.NewDesc("reprise_activity_held",
		"1 for an activity that is quarantined because it ends its process; at most 40 series. Without instance_id, all its attempts are quarantined.",
		[]string{"activity", "taskhub", "instance_id"}, nil)
)

// DescribeMetrics sends the descriptions for [Warden.Collect].
func DescribeMetrics(to chan<- *prometheus.Desc) {
	to <- heldCodeMetric
	to <- heldActivityMetric
}

// Collect sends the metrics of what is held.
func (w *Warden) Collect(to chan<- prometheus.Metric) {
	var sent [][3]string // the series of one group, each once
	send := func(metric *prometheus.Desc, code string, hub history.TaskHub, id history.InstanceID) {
		labels := [3]string{code, string(hub), string(id)}
		for i, label := range labels {
			labels[i] = strings.ToValidUTF8(label, "\uFFFD") // Prometheus takes nothing else
		}
		if len(sent) < maxHeldSeries && !slices.Contains(sent, labels) {
			sent = append(sent, labels)
			to <- prometheus.MustNewConstMetric(metric, prometheus.GaugeValue, 1, labels[:]...)
		}
	}
	for _, s := range w.heldTurns() {
		send(heldCodeMetric, s.code(), s.Hub, s.Instance)
	}
	sent = nil
	for _, s := range w.held(func(s subject) bool { return s.Kind == activityKind }) {
		send(heldActivityMetric, s.Name, s.Hub, "")
	}
	sent = nil
	for l := range w.cfg.Leaders {
		for _, h := range l.HeldActivities() {
			send(heldActivityMetric, h.Activity, h.Hub, h.Instance)
		}
	}
}
