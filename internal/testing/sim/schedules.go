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
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/schedule"
)

// moment is a scheduled time. A schedule gives it to what it starts or signals.
type moment struct {
	Schedule string
	Time     time.Time
}

const momentTemplate = `{"Schedule": "{{.Name}}", "Time": "{{.Time.Format "2006-01-02T15:04:05Z07:00"}}"}`

// stamp is the input of the activity that notes a run.
type stamp struct {
	moment
	Run history.InstanceID
}

var (
	onTime  = reprise.NewOrchestrator[moment, reprise.None]("sim.on-time")
	noteRun = reprise.NewActivity[stamp, reprise.None]("sim.note-run")

	// A bell remembers the times at which it was rung.
	bell = reprise.NewEntity[[]time.Time]("sim.bell")
	ring = reprise.NewOperation[moment, reprise.None](bell, "ring")
)

// runOnTime notes its run. Some runs take longer than the interval of their schedule.
func runOnTime(o *reprise.Orchestration, m moment) (reprise.None, error) {
	_, err := noteRun.Call(o, stamp{m, o.InstanceID()})
	o.Sleep(time.Duration(m.Time.Unix()/5%4) * 2500 * time.Millisecond) //reprisevet:ignore it goes on also after a cancellation
	return reprise.None{}, err
}

// runs are the runs of a schedule by their times. There should be one for each.
type runs map[time.Time][]history.InstanceID

// timesheet knows which scheduled times have run. It is outside the cluster.
type timesheet struct {
	mu  sync.Mutex // guards all
	all map[string]runs
}

func bindSchedules(r *reprise.Registry, t *timesheet) {
	reprise.Bind(r, onTime, runOnTime)
	reprise.Bind(r, noteRun, func(_ context.Context, s stamp) (reprise.None, error) {
		t.note(s)
		return reprise.None{}, nil
	})
	reprise.Bind(r, ring, func(_ *reprise.EntityContext, times *[]time.Time, m moment) (reprise.None, error) {
		*times = append(*times, m.Time)
		return reprise.None{}, nil
	})
}

// note notes a run. An activity can run twice, but the run is the same.
func (t *timesheet) note(s stamp) {
	t.mu.Lock()
	defer t.mu.Unlock()
	of := t.all[s.Schedule]
	if of == nil {
		of = runs{}
		t.all[s.Schedule] = of
	}
	if at := s.Time.UTC(); !slices.Contains(of[at], s.Run) {
		of[at] = append(of[at], s.Run)
	}
}

// scheduled is a schedule that a client has created.
type scheduled struct {
	spec      schedule.Spec
	acked     bool
	triggered []history.InstanceID // the runs of acknowledged triggers
	// unsure: a trigger may have started a run that the client does not know. Then only the end is checked.
	unsure bool
	paused bool // a client has asked for a pause
}

// runsAll reports whether each time must run. Otherwise some are skipped.
func (s *scheduled) runsAll() bool {
	return s.spec.Missed == schedule.RunAll || s.spec.Missed == "" && s.spec.RunsInOrder() && !s.paused
}

// randomSchedule returns a schedule that ends after a minute at most. A clock that is ahead by an hour passes
// fewer times than a schedule counts exactly.
func (c *client) randomSchedule() *scheduled {
	s := schedule.Spec{
		Name: fmt.Sprintf("s%d-%d", c.number, c.serial), Every: schedule.Duration(5 * time.Second), Runs: int64(4 + c.rng.IntN(6)),
		Target: schedule.Target{Orchestration: onTime.Name(), Template: momentTemplate},
	}
	switch c.rng.IntN(6) {
	case 0:
		s.Overlap, s.Missed = schedule.Skip, schedule.RunLatest
	case 1:
		s.Overlap, s.Jitter = schedule.Queue, schedule.Duration(3*time.Second)
	case 2:
		s.Overlap, s.Missed, s.Every = schedule.Allow, schedule.RunAll, schedule.Duration(2*time.Second)
		s.Runs, s.Until = 0, time.Now().Add(time.Duration(10+c.rng.IntN(50))*time.Second)
	case 3:
		s.Overlap, s.Missed = schedule.Allow, schedule.RunAll
	case 4: // the defaults
	default:
		s.Missed = schedule.RunAll
		s.Target = schedule.Target{Entity: bell.Key(s.Name).ID(), Operation: ring.Name(), Template: momentTemplate}
	}
	return &scheduled{spec: s}
}

// keepSchedules creates schedules, and sometimes pauses, resumes or triggers one.
func (c *client) keepSchedules(ctx context.Context) {
	var created []*scheduled
	for pause(ctx, time.Duration(c.rng.IntN(12_000))*time.Millisecond) {
		if len(created) > 0 && c.rng.IntN(2) == 0 {
			c.disturb(ctx, created[max(0, len(created)-1-c.rng.IntN(3))])
			continue
		}
		s := c.randomSchedule()
		created = append(created, s)
		_, err := c.changeSchedule(s, schedule.Command{Action: schedule.Create, Spec: &s.spec})
		s.acked = err == nil
		c.mu.Lock()
		c.schedules = append(c.schedules, s)
		c.mu.Unlock()
	}
}

// disturb triggers a schedule, or pauses it for a while.
func (c *client) disturb(ctx context.Context, s *scheduled) {
	if s.spec.Target.Entity != "" || c.rng.IntN(2) == 0 {
		s.paused = true
		_, _ = c.changeSchedule(s, schedule.Command{Action: schedule.Pause, Reason: "a test"})
		pause(ctx, time.Duration(c.rng.IntN(8000))*time.Millisecond)
		_, _ = c.changeSchedule(s, schedule.Command{Action: schedule.Resume}) // endSchedule does it if this fails
		return
	}
	answer, err := c.changeSchedule(s, schedule.Command{Action: schedule.Trigger})
	switch {
	case err == nil && answer.Waits:
		s.unsure = true // its run has no ID yet
	case err == nil:
		s.triggered = append(s.triggered, answer.Instance)
	case !errors.Is(err, cluster.ErrNotTriggered):
		s.unsure = true
	}
}

func (c *client) changeSchedule(s *scheduled, command schedule.Command) (answer schedule.Answer, err error) {
	identity := c.identity()
	var refused error
	err, _ = c.ask(&identity, func(ctx context.Context, node caller) error {
		var err error
		answer, err = node.ChangeSchedule(ctx, "sim", s.spec.Name, command, identity)
		if errors.Is(err, cluster.ErrNotTriggered) {
			refused = err
			return nil
		}
		return err
	})
	return answer, errors.Join(err, refused)
}

// checkSchedules checks that each scheduled time has run once, or was skipped if its schedule may do that (G20).
func (l *workload) checkSchedules(t *timesheet) {
	c := l.client(0, 8)
	for _, s := range l.schedules {
		if l.enough() {
			return
		}
		state, ran, err := c.endSchedule(s, t)
		switch {
		case errors.Is(err, api.ErrNotFound) && !s.acked:
		case err != nil:
			l.complain("G20: schedule %s did not end within %v after the last fault: %v; %+v", s.spec.Name, healTime, err, state)
		case !s.unsure:
			for _, problem := range s.problems(state, ran) {
				l.complain("G20: schedule %s: %s; %+v", s.spec.Name, problem, state)
			}
			l.onTime += len(ran)
		}
	}
}

// endSchedule waits until a schedule and all its runs have ended.
func (c *client) endSchedule(s *scheduled, t *timesheet) (state schedule.State, ran runs, err error) {
	for deadline := time.Now().Add(healTime); time.Now().Before(deadline); time.Sleep(time.Second) {
		state = schedule.State{}
		if err = c.readEntity(schedule.EntityID(s.spec.Name), &state); err != nil {
			return state, nil, err
		}
		view := state.View(state.Decided)
		switch {
		case state.Paused:
			_, _ = c.changeSchedule(s, schedule.Command{Action: schedule.Resume})
		case view.Status != schedule.Ended || view.Waiting > 0 || len(view.Running) > 0:
		case s.spec.Target.Entity == "":
			t.mu.Lock()
			defer t.mu.Unlock()
			return state, t.all[s.spec.Name], nil
		default:
			var times []time.Time
			if err = c.readEntity(s.spec.Target.Entity, &times); err != nil && !errors.Is(err, api.ErrNotFound) {
				return state, nil, err
			}
			if int64(len(times)) < state.Started {
				continue // the last signal is under way
			}
			ran = runs{}
			for i, at := range times {
				ran[at] = append(ran[at], history.InstanceID(fmt.Sprint("signal ", i)))
			}
			return state, ran, nil
		}
	}
	return state, nil, errors.New("it still has times to run")
}

// readEntity reads the state of an entity. Error: [api.ErrNotFound].
func (c *client) readEntity(id history.InstanceID, state any) error {
	var e api.Entity
	err, _ := c.ask(nil, func(ctx context.Context, node caller) (err error) {
		e, err = node.Entity(ctx, api.EntityStatusRequest{Entity: api.InstanceRef{Hub: "sim", ID: id}, State: true})
		return err
	})
	switch {
	case err != nil:
		return err
	case !e.Exists:
		return api.ErrNotFound
	}
	return json.Unmarshal(e.State, state)
}

// problems compares the runs of a schedule that has ended with its times.
func (s *scheduled) problems(state schedule.State, ran runs) (wrong []string) {
	complain := func(format string, args ...any) { wrong = append(wrong, fmt.Sprintf(format, args...)) }
	triggered := map[history.InstanceID]bool{}
	for _, id := range s.triggered {
		triggered[id] = true
	}
	left := map[time.Time][]history.InstanceID{}
	last := s.spec.Until // the last time that was decided is before it, or the same
	for at, ids := range ran {
		for _, id := range ids {
			if triggered[id] {
				delete(triggered, id)
				continue
			}
			left[at] = append(left[at], id)
			last = later(last, at)
		}
	}
	for id := range triggered {
		complain("an acknowledged trigger has started %s, which never ran", id)
	}
	for _, skipped := range state.Skipped {
		last = later(last, skipped.Time)
	}
	calendar, err := schedule.NewCalendar(&s.spec)
	if err != nil {
		return append(wrong, err.Error())
	}
	var count, afterLastRun int64
	var missing []time.Time
	for at := calendar.Next(state.Created); !at.IsZero() && !at.After(last); at = calendar.Next(at) {
		switch ids := left[at]; len(ids) {
		case 0:
			missing, afterLastRun = append(missing, at), afterLastRun+1
		case 1:
			count, afterLastRun = count+1, 0
		default:
			complain("%v ran more than once: %v", at, ids)
		}
		delete(left, at)
	}
	if len(left) > 0 {
		complain("it ran at times that it does not have: %v", left)
	}
	if s.spec.Runs == 0 {
		afterLastRun = 0
	}
	// No policy runs the times that still wait when the schedule has had all its runs. They are skipped, too.
	if n := int64(len(missing)); n != state.SkippedCount || n > afterLastRun && s.runsAll() {
		complain("%d times have not run, %d were skipped: %v", n, state.SkippedCount, missing)
	}
	if s.spec.Runs > 0 && count != s.spec.Runs {
		complain("%d times ran instead of %d", count, s.spec.Runs)
	}
	return wrong
}

func later(a, b time.Time) time.Time {
	if a.Before(b) {
		return b
	}
	return a
}
