package manage

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster/internal/dispatch"
	"github.com/reprise-run/reprise/cluster/internal/manage/scheduled"
	"github.com/reprise-run/reprise/cluster/internal/member/local"
	"github.com/reprise-run/reprise/cluster/internal/member/route"
	"github.com/reprise-run/reprise/cluster/internal/schedules"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/chans"
	"github.com/reprise-run/reprise/internal/cron"
	"github.com/reprise-run/reprise/schedule"
)

// Flow reads and changes what decides when work begins: schedules, queues and limiters.
type Flow struct {
	runs *Runs

	log            *slog.Logger
	taskHub        history.TaskHub
	layouts        *local.Layouts
	router         *route.Router
	hosts          *dispatch.Hosts
	code           *dispatch.Code
	queuesDeclared chan struct{} // closed when the cluster knows the queues of the registry
}

// ErrNotTriggered: a schedule could not run now, for example because its overlap policy does not allow it.
var ErrNotTriggered = api.Errorf(api.CodeRefused, "the schedule did not run")

// scheduleError is an error about instances, in words for schedules.
type scheduleError struct {
	text string
	is   error
}

func (e *scheduleError) Error() string { return e.text }
func (e *scheduleError) Unwrap() error { return e.is }

var (
	errNoSchedule = &scheduleError{"there is no schedule with that name", api.ErrNotFound}
	errNameTaken  = &scheduleError{"a schedule with that name exists", api.ErrExists}
)

// Pauses between two looks for the answer of a schedule.
const (
	firstPollPause = 2 * time.Millisecond
	maxPollPause   = 200 * time.Millisecond
)

// ChangeSchedule changes a schedule, or creates one. who must have an ID. A repeated request changes nothing
// more, and gets the same answer for ten minutes, unless another request has deleted the schedule.
// Errors: [api.ErrNotFound], [api.ErrInvalid] with the reason, [api.ErrExists] if [schedule.Create]
// finds a schedule, [ErrNotTriggered], those of [Runs.Signal].
func (fl *Flow) ChangeSchedule(ctx context.Context, hub history.TaskHub, name string, c schedule.Command, who api.RequestIdentity) (schedule.Answer, error) {
	if err := fl.router.AwaitLayout(ctx); err != nil {
		return schedule.Answer{}, err
	}
	c.Request = who.ID
	if err := checkCommand(name, c); err != nil {
		return schedule.Answer{}, err
	}
	signal := api.SignalRequest{
		Entity: api.InstanceRef{Hub: hub, ID: schedule.EntityID(name)}, Operation: schedules.ChangeOperation, Identity: who,
	}
	s, err := fl.readSchedule(ctx, hub, name)
	if c.Action == schedule.Delete && errors.Is(err, api.ErrNotFound) {
		return schedule.Answer{Request: c.Request}, fl.confirmDelete(ctx, signal)
	}
	exists := err == nil
	if !exists && !(c.Action.Creates() && errors.Is(err, api.ErrNotFound)) {
		return schedule.Answer{}, err
	}
	if c.Action == schedule.Reset && fl.layouts.Current().FormatLevel < schedule.Level {
		return schedule.Answer{}, fmt.Errorf("%w before a schedule can follow its code", local.ErrNeedsUpgrade)
	}
	if c.Action == schedule.Declare {
		return fl.declareSchedule(ctx, signal, s, c)
	}
	return fl.sendToSchedule(ctx, signal, s, c)
}

// sendToSchedule sends a command, and waits for its answer. s is the schedule so far.
func (fl *Flow) sendToSchedule(ctx context.Context, signal api.SignalRequest, s *schedule.State, c schedule.Command) (_ schedule.Answer, err error) {
	name, _ := schedule.NameOf(signal.Entity.ID)
	exists := s.Exists()
	if c.Spec, err = admitSpec(c, s, fl.layouts.FormatLevel()); err != nil {
		return schedule.Answer{}, err
	}
	if c.Action == schedule.Backfill && c.DryRun {
		s.Change(schedule.Env{Now: time.Now().UTC(), Random: rand.New(rand.NewPCG(1, 1)), NewCalendar: schedule.NewCalendar}, name, c)
		return answerOf(s, c)
	}
	if signal.Input, err = json.Marshal(c); err != nil {
		return schedule.Answer{}, fmt.Errorf("encode the command: %w", err)
	}
	if err := fl.runs.Signal(ctx, signal); err != nil {
		return schedule.Answer{}, err
	}
	a, err := fl.awaitAnswer(ctx, signal.Entity, s, name, c)
	if errors.Is(err, api.ErrRequestExpired) && !exists && c.Spec.Zone != "" {
		// A schedule that does not exist cannot answer, so the cause is not known. A new request may succeed.
		return a, &scheduleError{fmt.Sprintf("the schedule does not exist: either its node does not know the zone %.64q, or another request has deleted it; check that all nodes have that zone, and try again", c.Spec.Zone), err}
	}
	return a, err
}

// checkCommand returns a [api.ErrInvalid] unless a command can be sent to a schedule.
func checkCommand(name string, c schedule.Command) error {
	err := schedule.ValidateName(name)
	if err == nil {
		err = c.Validate(name)
	}
	if err == nil && c.Request == "" {
		err = errors.New("the request has no ID")
	}
	if err != nil {
		return fmt.Errorf("%w: %w", api.ErrInvalid, err)
	}
	return nil
}

// admitSpec returns the spec of a command in a form that all nodes read alike. stored is the schedule so far.
func admitSpec(c schedule.Command, stored *schedule.State, level int) (*schedule.Spec, error) {
	if !c.Action.Creates() {
		return c.Spec, nil
	}
	spec := *c.Spec
	if err := checkScheduleQueue(&spec, level); err != nil {
		return nil, err
	}
	if err := cron.CheckZone(spec.Zone); err != nil && spec.Zone != stored.Spec.Zone {
		return nil, fmt.Errorf("%w: zone: %w", api.ErrInvalid, err)
	}
	spec.Cron = cron.Portable(spec.Cron)
	return &spec, nil
}

// confirmDelete returns nil if an earlier copy of the signal has deleted the schedule. The answers of the
// schedule are gone, but its partition remembers the signal.
func (fl *Flow) confirmDelete(ctx context.Context, signal api.SignalRequest) error {
	signal.OnlyRepeat = true
	err := fl.runs.Signal(ctx, signal)
	if errors.Is(err, api.ErrNotFound) {
		return errNoSchedule
	}
	return err
}

// awaitAnswer waits until a schedule has answered a command that was committed. before is its state before that.
func (fl *Flow) awaitAnswer(ctx context.Context, entity api.InstanceRef, before *schedule.State, name string, c schedule.Command) (schedule.Answer, error) {
	for pause := firstPollPause; ; pause = min(2*pause, maxPollPause) {
		e, err := fl.runs.Entity(ctx, api.EntityStatusRequest{Entity: entity, State: true})
		if err != nil {
			return schedule.Answer{}, err
		}
		s, err := decodeSchedule(name, e)
		if a, err := answerOf(s, c); !errors.Is(err, api.ErrRequestExpired) {
			return a, err
		}
		gone := before.Exists() && !s.Created.Equal(before.Created) // deleted, and perhaps created again
		switch {
		case e.Exists && err != nil:
			return schedule.Answer{}, err
		case (gone || e.Backlog == 0) && c.Action == schedule.Delete:
			return schedule.Answer{Request: c.Request}, nil
		case gone && !c.Action.Creates():
			return schedule.Answer{}, errNoSchedule
		case e.Backlog == 0: // the command has run, and its answer is gone
			return schedule.Answer{}, api.ErrRequestExpired
		}
		if !chans.Sleep(ctx, pause) {
			return schedule.Answer{}, fmt.Errorf("wait for the answer of schedule %q: %w", name, ctx.Err())
		}
	}
}

// answerOf returns the answer to a command. [api.ErrRequestExpired]: the schedule has none.
func answerOf(s *schedule.State, c schedule.Command) (schedule.Answer, error) {
	a, found := s.Answer(c.Request)
	switch {
	case !found:
		return a, api.ErrRequestExpired
	case a.Exists:
		return a, errNameTaken
	case a.Error != "" && c.Action == schedule.Trigger:
		return a, fmt.Errorf("%w: %s", ErrNotTriggered, a.Error)
	case a.Error != "":
		return a, fmt.Errorf("%w: %s", api.ErrInvalid, a.Error)
	}
	return a, nil
}

// Schedule describes a schedule. Error: [api.ErrNotFound].
func (fl *Flow) Schedule(ctx context.Context, hub history.TaskHub, name string) (schedule.View, error) {
	if err := schedule.ValidateName(name); err != nil {
		return schedule.View{}, fmt.Errorf("%w: %w", api.ErrInvalid, err)
	}
	s, err := fl.readSchedule(ctx, hub, name)
	if err != nil {
		return schedule.View{}, err
	}
	return s.View(time.Now().UTC()), nil
}

// readSchedule returns the state of a schedule. It is empty after an error. Error: [api.ErrNotFound].
func (fl *Flow) readSchedule(ctx context.Context, hub history.TaskHub, name string) (*schedule.State, error) {
	e, err := fl.runs.Entity(ctx, api.EntityStatusRequest{Entity: api.InstanceRef{Hub: hub, ID: schedule.EntityID(name)}, State: true})
	if err != nil {
		return &schedule.State{}, err
	}
	return decodeSchedule(name, e)
}

// ScheduledRuns returns what connects runs with the schedules that have started them.
func (fl *Flow) ScheduledRuns() scheduled.Runs {
	return scheduled.Runs{Read: fl.readSchedule, Change: fl.ChangeSchedule, Status: fl.runs.Status, Log: fl.log}
}

// decodeSchedule reads the state of a schedule. Error: [api.ErrNotFound] if it does not exist.
func decodeSchedule(name string, e api.Entity) (*schedule.State, error) {
	s := &schedule.State{}
	if !e.Exists {
		return s, errNoSchedule
	}
	if err := json.Unmarshal(e.State, s); err != nil {
		return s, fmt.Errorf("read the state of schedule %q: %w", name, err)
	}
	return s, nil
}

// Schedules lists the schedules of a task hub, in no useful order. cursor is that of the page before; next is
// empty after the last page.
func (fl *Flow) Schedules(ctx context.Context, hub history.TaskHub, cursor string, limit int) (all []schedule.View, next string, err error) {
	list, err := fl.runs.Entities(ctx, EntitiesQuery{Hub: hub, Prefix: schedule.EntityID(""), State: true, Limit: limit, Token: cursor})
	if err != nil {
		return nil, "", err
	}
	for _, e := range list.Entities {
		_, name := e.Ref.ID.Entity()
		s, err := decodeSchedule(name, e)
		if err != nil {
			return nil, "", err
		}
		all = append(all, s.View(time.Now().UTC()))
	}
	return all, list.Token, nil
}

// startingSchedules returns the schedules of a task hub that will start orchestrations, as [schedule.View.Start] does.
func (fl *Flow) startingSchedules(ctx context.Context, hub history.TaskHub) (all []schedule.Start, _ error) {
	for cursor := ""; ; {
		page, next, err := fl.Schedules(ctx, hub, cursor, maxEntitiesPage)
		if err != nil {
			return nil, fmt.Errorf("list the schedules: %w", err)
		}
		for _, v := range page {
			if start, ok := v.Start(); ok {
				all = append(all, start)
			}
		}
		if cursor = next; cursor == "" {
			return all, nil
		}
	}
}
