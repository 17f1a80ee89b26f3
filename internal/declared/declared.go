package declared

import (
	"cmp"
	"context"
	"log/slog"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/chans"
	"github.com/reprise-run/reprise/internal/envelope"
	"github.com/reprise-run/reprise/internal/shell"
	"github.com/reprise-run/reprise/schedule"
)

// Pauses between attempts. They stay short, because starts that need a queue come right after a thaw or an upgrade.
const (
	firstPause   = time.Second
	longestPause = 4 * time.Second
	// warnPause is the time between two warnings about attempts, once the pauses have stopped growing.
	warnPause = time.Minute
)

// Hub is the task hub that gets the queues and schedules.
type Hub struct {
	Name history.TaskHub
	// Get reads a schedule. It is no error if there is none.
	Get func(ctx context.Context, name string) (_ schedule.View, found bool, _ error)
	// Create creates a schedule. It is no error if another program was faster.
	Create func(context.Context, schedule.Spec) (created bool, _ error)
	// DeclareQueue replaces the limits that code has given a queue.
	DeclareQueue func(ctx context.Context, name string, limits history.QueueLimits) error
	// QueuesDeclared is called when no queue needs another try, perhaps several times. It may be nil.
	QueuesDeclared func()
	// Final reports whether an error of these would come again.
	Final func(error) bool
	// Reachable reports whether there is a cluster. Failures are logged only then.
	Reachable func() bool
}

// Create declares the queues of the registry, and creates its schedules that do not exist. It tries until that works,
// because perhaps there is no cluster yet.
func Create(ctx context.Context, hub Hub, r *reprise.Registry, log *slog.Logger) {
	queues, left := r.Queues(), r.Schedules()
	var warned time.Time
	for pause := firstPause; ; pause = min(2*pause, longestPause) {
		warn := pause < longestPause || time.Since(warned) >= warnPause
		if warn {
			warned = time.Now()
		}
		if queues = declareQueues(ctx, hub, queues, log, warn); len(queues) == 0 && hub.QueuesDeclared != nil {
			hub.QueuesDeclared()
		}
		var later []schedule.Spec
		for _, spec := range left {
			if len(queues) > 0 && history.QueueOfTags(spec.Tags) != nil { // an undeclared queue would refuse its runs
				later = append(later, spec)
				continue
			}
			switch err := create(ctx, hub, spec, r.Codec(), log); {
			case err == nil:
			case hub.Final(err):
				log.Error("could not create a schedule that the program declares", "schedule", spec.Name, "error", err)
			default:
				if warn && ctx.Err() == nil && hub.Reachable() {
					log.Warn("could not create a schedule that the program declares yet; trying again", "schedule", spec.Name, "error", err)
				}
				later = append(later, spec)
			}
		}
		if left = later; len(left) == 0 && len(queues) == 0 {
			return
		}
		if !chans.Sleep(ctx, pause) {
			return
		}
	}
}

func create(ctx context.Context, hub Hub, spec schedule.Spec, codec reprise.Codec, log *slog.Logger) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	known, found, err := hub.Get(ctx, spec.Name)
	if err == nil && !found {
		var created bool
		if created, err = hub.Create(ctx, spec); created {
			log.Info("created a schedule that the program declares", "schedule", spec.Name)
		}
		if err == nil {
			known, found, err = hub.Get(ctx, spec.Name)
		}
	}
	if err != nil || !found { // somebody has deleted it at once
		return err
	}
	for _, warning := range known.Warnings {
		log.Warn("a schedule that the program declares may run at other times than intended", "schedule", spec.Name, "warning", warning)
	}
	if !sameSchedule(codec, spec, known.Spec) {
		facts := []any{"schedule", spec.Name, "replace", replaceCommand(hub.Name, spec)}
		if stored, declared := envelope.KeyID(known.Spec.Target.Input), envelope.KeyID(spec.Target.Input); stored != declared {
			facts = append(facts, "storedKey", cmp.Or(stored, "none"), "declaredKey", cmp.Or(declared, "none"))
		}
		log.Warn("a schedule differs from that which the program declares, and stays as it is", facts...)
	}
	return nil
}

// replaceCommand returns the command that replaces a schedule.
func replaceCommand(hub history.TaskHub, s schedule.Spec) string {
	words := []string{"--replace"}
	add := func(flag, value string) {
		if value != "" {
			words = append(words, "--"+flag, value)
		}
	}
	duration := func(flag string, d schedule.Duration) {
		if d != 0 {
			add(flag, d.String())
		}
	}
	moment := func(flag string, t time.Time) {
		if !t.IsZero() {
			add(flag, t.Format(time.RFC3339Nano))
		}
	}
	if hub != history.DefaultTaskHub {
		add("task-hub", string(hub))
	}
	add("cron", s.Cron)
	duration("every", s.Every)
	add("start", s.Target.Orchestration)
	add("version", s.Target.Version)
	add("signal", string(s.Target.Entity))
	add("operation", s.Target.Operation)
	if s.Target.Input.Encrypted() { // the log must not have the value
		words = append(words, "--input", "INPUT", "--payload-key", "FILE")
	} else {
		add("input", string(s.Target.Input))
	}
	add("input-template", s.Target.Template)
	add("zone", s.Zone)
	add("overlap", string(s.Overlap))
	add("missed", string(s.Missed))
	duration("too-late", s.TooLate)
	duration("jitter", s.Jitter)
	moment("from", s.From)
	moment("until", s.Until)
	if s.Runs != 0 {
		add("runs", strconv.FormatInt(s.Runs, 10))
	}
	add("description", s.Description)
	for _, key := range slices.Sorted(maps.Keys(s.Tags)) {
		add("tag", key+"="+s.Tags[key])
	}
	return shell.Command("reprise schedule create", []string{s.Name}, words...)
}
