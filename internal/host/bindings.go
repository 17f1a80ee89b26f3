package host

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/engine"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/internalapi"
	"github.com/reprise-run/reprise/schedule"
)

// bindings describe the code of a guest.
type bindings struct {
	Orchestrators []orchestratorSpec `json:"orchestrators"`
	Activities    []activitySpec     `json:"activities"`
	Entities      []entitySpec       `json:"entities"`
	Queues        []queueSpec        `json:"queues"`
	Schedules     []scheduleSpec     `json:"schedules"`
	Messages      []messageSpec      `json:"messages"`
}

// messageSpec declares an event or an update.
type messageSpec struct {
	Kind   string `json:"kind"`
	Name   string `json:"name"`
	Schema any    `json:"schema"`
}

// bind returns a registry whose functions call the guest, or all that is wrong with the bindings.
func (s *session) bind(b bindings, grace *span) (*reprise.Registry, error) {
	opts := []reprise.RegistryOption{reprise.WithCodec(s.codec), reprise.WithLogger(s.log)}
	if grace != nil {
		opts = append(opts, reprise.WithGrace(grace.get()))
	}
	r := reprise.NewRegistry(opts...)
	internalapi.AroundSetups(r, blameGuest)
	var errs []error
	note := func(kind, name string, err error) {
		if err != nil {
			errs = append(errs, fmt.Errorf("bind %s %q: %w", kind, name, err))
		}
	}
	for _, o := range b.Orchestrators {
		note("orchestration", o.Name, s.guest.bindOrchestrator(r, o))
	}
	for _, a := range b.Activities {
		note("activity", a.Name, s.bindActivity(r, a))
	}
	for _, e := range b.Entities {
		note("entity", e.Name, s.guest.bindEntity(r, e))
	}
	for _, spec := range b.Queues {
		if q, err := spec.queue(); err != nil {
			errs = append(errs, fmt.Errorf("declare %w", err))
		} else {
			reprise.DeclareQueue(r, q)
		}
	}
	for _, m := range b.Messages {
		internalapi.DeclareMessage(internalapi.Message{Kind: m.Kind, Name: m.Name}, m.Schema)
	}
	for _, spec := range b.Schedules {
		note("schedule", spec.Name, spec.declare(r))
	}
	return r, errors.Join(append(errs, r.Err())...)
}

type orchestratorSpec struct {
	Name    string     `json:"name"`
	Version string     `json:"version"`
	Default bool       `json:"default"`
	Queue   *queueSpec `json:"queue"`
	Places  bool       `json:"places"`
}

func (g *guest) bindOrchestrator(r *reprise.Registry, spec orchestratorSpec) error {
	d := reprise.NewOrchestrator[json.RawMessage, any](spec.Name).Version(spec.Version)
	question := frame{Op: "place", Kind: "orchestrator", Name: spec.Name, Version: spec.Version}
	if spec.Queue != nil {
		q, err := spec.Queue.queue()
		if err != nil {
			return err
		}
		d = d.InQueue(q, func(in json.RawMessage) reprise.Place {
			if !spec.Places {
				return reprise.Place{}
			}
			return g.place(question, in).inQueue()
		})
	}
	if spec.Places {
		d = d.WithTags(func(in json.RawMessage) map[string]string { return g.place(question, in).Tags })
	}
	run := g.orchestrator(spec.Name, spec.Version)
	reprise.Bind(r, d, func(o *reprise.Orchestration, in json.RawMessage) (any, error) {
		out, err := run(o, in)
		return valueOfBody(out), err
	})
	if spec.Default {
		reprise.DefaultVersion(r, d)
	}
	return nil
}

// placement is the answer to the question "place".
type placement struct {
	Key      string            `json:"key"`
	Priority int               `json:"priority"`
	Tags     map[string]string `json:"tags"`
}

func (p placement) inQueue() reprise.Place { return reprise.Place{Key: p.Key, Priority: p.Priority} }

// place panics if the guest has no answer, which parks the run; see [blameGuest].
func (g *guest) place(question frame, input json.RawMessage) (p placement) {
	question.body = input
	_, idle := g.ask(question)
	switch f := idle.Err; {
	case f != nil && f.Unfit:
		panic(&internalapi.Unfit{Err: errors.New(f.Message)})
	case f != nil:
		panic(&internalapi.Bug{Message: fmt.Sprintf("find the queue key and the tags of %q: %s", question.Name, f.Message), At: idle.At, Stack: f.Stack})
	}
	if err := decodeStrictly(idle.body, &p); err != nil {
		panic(&internalapi.Bug{Message: fmt.Sprintf("read the queue key and the tags of %q: %v", question.Name, err), At: idle.At})
	}
	return p
}

// blameGuest turns a panic of [guest.place] into what the same mistake gives in a step of the run.
func blameGuest(o any, input string, compute func()) {
	hosted := internalapi.Host(o)
	code := hosted.Handle().(*engine.Handle).Guest()
	code.Begin(nil)
	var mistake any
	func() {
		defer func() { mistake = recover() }()
		compute()
	}()
	switch m := mistake.(type) {
	case nil:
	case *internalapi.Unfit:
		hosted.Park(input, m.Err)
	case *internalapi.Bug:
		code.MoveTo(engine.Source{At: m.At, Stack: m.Stack})
		panic(m.Message)
	default:
		panic(m)
	}
}

type activitySpec struct {
	Name    string          `json:"name"`
	Options json.RawMessage `json:"options"`
	Lists   bool            `json:"lists"`
	Queue   *queueSpec      `json:"queue"`
	Places  bool            `json:"places"`
	Limits  struct {
		AtOnce           int      `json:"atOnce"`
		AtOncePerCluster int      `json:"atOncePerCluster"`
		Rate             rateSpec `json:"rate"`
		RatePerCluster   rateSpec `json:"ratePerCluster"`
	} `json:"limits"`
}

type anyPage = reprise.Page[json.RawMessage, json.RawMessage]

func (s *session) bindActivity(r *reprise.Registry, spec activitySpec) error {
	output := fmt.Sprintf("output of activity %q", spec.Name)
	if spec.Lists {
		return bindActivityAs(s.guest, r, spec, func(result json.RawMessage) (page anyPage, err error) {
			if err = decodeStrictly(result, &page); err != nil || isAbsent(result) {
				err = cmp.Or(err, errors.New("it is missing"))
				return page, &reprise.PayloadError{What: output, Err: fmt.Errorf(`a page has "items" and "next": %w`, err)}
			}
			if isAbsent(page.Next) {
				page.Next = nil
			}
			return page, nil
		})
	}
	return bindActivityAs(s.guest, r, spec, func(result json.RawMessage) (reprise.Raw, error) {
		payload, err := reprise.EncodePayload(s.codec, output, valueOfBody(result))
		return reprise.Raw(payload), err
	})
}

// bindActivityAs takes the input as Raw, and most results, too. With json.RawMessage, a job would turn no value into null.
func bindActivityAs[Out any](g *guest, r *reprise.Registry, spec activitySpec, convert func(json.RawMessage) (Out, error)) error {
	opts, err := target{Options: spec.Options}.activityOptions()
	if err != nil {
		return err
	}
	d := reprise.NewActivity[reprise.Raw, Out](spec.Name, opts...)
	decode := func(in reprise.Raw) (json.RawMessage, error) {
		return reprise.DecodePayload[json.RawMessage](r.Codec(), fmt.Sprintf("input of activity %q", spec.Name), history.Payload(in))
	}
	if spec.Queue != nil {
		q, err := spec.Queue.queue()
		if err != nil {
			return err
		}
		d = d.JobsInQueue(q, func(payload reprise.Raw) reprise.Place {
			if !spec.Places {
				return reprise.Place{}
			}
			in, err := decode(payload)
			if err != nil {
				panic(&internalapi.Unfit{Err: errors.Unwrap(err)})
			}
			return g.place(frame{Op: "place", Kind: "activity", Name: spec.Name}, in).inQueue()
		})
	}
	reprise.Bind(r, d, func(ctx context.Context, payload reprise.Raw) (out Out, _ error) {
		in, err := decode(payload)
		if err != nil {
			return out, &internalapi.Unfit{Err: errors.Unwrap(err)}
		}
		result, err := g.runAttempt(ctx, spec.Name, in)
		if err != nil {
			return out, err
		}
		out, err = convert(result)
		return out, reprise.NonRetryable(err)
	})
	l := spec.Limits
	limits := reprise.ActivityLimits{AtOnce: l.AtOnce, AtOncePerCluster: l.AtOncePerCluster, Rate: l.Rate.rate(), RatePerCluster: l.RatePerCluster.rate()}
	if limits != (reprise.ActivityLimits{}) {
		reprise.LimitActivity(r, d, limits)
	}
	return nil
}

func (r rateSpec) rate() reprise.Rate { return reprise.Rate{Count: int(r.Count), Per: r.Per.get()} }

type scheduleSpec struct {
	Name          string          `json:"name"`
	Target        target          `json:"target"`
	Input         json.RawMessage `json:"input"`
	InputTemplate string          `json:"inputTemplate"`
	Cron          string          `json:"cron"`
	Every         span            `json:"every"`
	Zone          string          `json:"zone"`
	IfMissed      string          `json:"ifMissed"`
	IfRunning     string          `json:"ifRunning"`
}

func (s scheduleSpec) declare(r *reprise.Registry) error {
	opts := []reprise.ScheduleOption{reprise.Cron(s.Cron), reprise.Every(s.Every.get()), reprise.InZone(s.Zone)}
	opts = appendIf(opts, s.InputTemplate != "", reprise.InputTemplate(s.InputTemplate))
	if s.InputTemplate != "" && !isAbsent(s.Input) {
		return errors.New("it has both an input and a template for it; choose one")
	}
	if s.IfMissed != "" {
		missed, err := schedule.ParseMissed(s.IfMissed)
		if err != nil {
			return err
		}
		opts = append(opts, reprise.IfMissed(missed))
	}
	if s.IfRunning != "" {
		overlap, err := schedule.ParseOverlap(s.IfRunning)
		if err != nil {
			return err
		}
		opts = append(opts, reprise.IfRunning(overlap))
	}
	switch t, input := s.Target, valueOfBody(s.Input); t.Kind {
	case "orchestrator":
		more, err := t.scheduleOptions(r)
		if err != nil {
			return err
		}
		reprise.Schedule(r, s.Name, anyOrchestrator(t.Name).Version(t.Version), input, append(opts, more...)...)
	case "activity": // a job has the options of the binding
		reprise.Schedule(r, s.Name, reprise.NewActivity[any, json.RawMessage](t.Name).Job(), input, opts...)
	case "operation":
		entity, operation := anyOperation(t.Entity, t.Key, t.Name)
		reprise.ScheduleSignal(r, s.Name, entity, operation, input, opts...)
	default:
		return fmt.Errorf(`its target has the kind %q; it must be "orchestrator", "activity" or "operation"`, t.Kind)
	}
	return nil
}

func (t target) scheduleOptions(r *reprise.Registry) ([]reprise.ScheduleOption, error) {
	o, err := t.readOptions("the run of a schedule", "tags", "queue", "queueKey")
	if err != nil {
		return nil, err
	}
	opts := []reprise.ScheduleOption{func(s *schedule.Spec) { s.Tags = o.Tags }}
	switch {
	case o.Queue != nil:
		q, err := o.Queue.queue()
		return append(opts, reprise.ScheduleInQueue(r, q, o.QueueKey)), err
	case o.QueueKey != "":
		return nil, errKeyWithoutQueue
	}
	return opts, nil
}

// anyOrchestrator returns a descriptor that takes what [valueOfBody] returns.
func anyOrchestrator(name string) reprise.Orchestrator[any, json.RawMessage] {
	return reprise.NewOrchestrator[any, json.RawMessage](name)
}

// anyOperation is [anyOrchestrator] for an operation.
func anyOperation(entity, key, name string) (reprise.EntityRef[json.RawMessage], reprise.Operation[json.RawMessage, any, json.RawMessage]) {
	kind := reprise.NewEntity[json.RawMessage](entity)
	return kind.Key(key), reprise.NewOperation[any, json.RawMessage](kind, name)
}
