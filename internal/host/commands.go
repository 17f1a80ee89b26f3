package host

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"time"

	"github.com/reprise-run/reprise"
)

// These commands get a "resume". A wait needs a coroutine, while a call is answered within its step.
var (
	waitOps = []string{"await", "race", "first", "all", "map", "batch", "until", "undo", "block"}
	callOps = []string{"detach", "send", "signal", "tryEvent", "patched", "deprecatePatch", "recorded", "newId", "random", "shouldContinueAsNew"}
)

// carryOut makes the call of the Go API that a command stands for.
func (s *step) carryOut(b *block, c frame) {
	switch o := b.o; c.Op {
	case "start":
		s.futures[c.ID] = s.start(o, c)
	case "timer":
		s.futures[c.ID] = &future{Future: anyFuture(withTimerName(o, c).Timer(must(parseDuration(c.Duration)))), what: "timer"}
	case "event":
		s.futures[c.ID] = &future{Future: reprise.NewEvent[json.RawMessage](c.Name).Receive(o), what: fmt.Sprintf("data of event %q", c.Name)}
	case "update":
		s.futures[c.ID] = &future{Future: anyFuture(updateOf(c).Receive(o)), what: fmt.Sprintf("input of update %q", c.Name), isUpdate: true}
	case "return":
		s.end(b, c.body, s.errors.errorOf(c.Err))
	case "continueAsNew":
		if b.id != 0 {
			panic("continueAsNew ends the run, and not a block in it")
		}
		self := reprise.NewOrchestrator[any, json.RawMessage](s.engine.Started().Name)
		s.end(b, nil, self.ContinueAsNew(o, s.nextInput(c), reprise.NextVersion(c.Version)))
	case "cancel":
		if len(c.Of) == 0 {
			o.Cancel(s.errors.errorOf(c.Err))
		} else {
			s.futureOf(c).Cancel(o)
		}
	case "met":
		for _, id := range c.Of {
			if met := s.conditions[id]; met != nil { // or a cancellation has ended its wait
				*met = true
			}
		}
	case "onFailure":
		s.onFailure(o, c)
	case "onQuery":
		reprise.NewQuery[json.RawMessage, any](c.Name).Handle(o, s.handler(b, c, "query"))
	case "onUpdate":
		updateOf(c).Handle(o, s.handler(b, c, "update"))
	case "checkUpdate":
		check := s.handler(b, c, "update")
		updateOf(c).Check(o, func(in json.RawMessage) error {
			_, err := check(in)
			return err
		})
	case "reply":
		s.reply(c)
	case "publish":
		refuseIf(reprise.NewStream[any](c.Name).Publish(o, valueOfBody(c.body)))
	case "status":
		refuseIf(o.SetCustomStatus(valueOfBody(c.body)))
	case "tag":
		refuseIf(setTag(o, c))
	case "log":
		refuseIf(writeLog(o.Log(), c))
	case "now":
		o.Now()
	default:
		s.begin(b, c)
	}
}

// begin carries out a command that gets a "resume", as far as it can without waiting.
func (s *step) begin(b *block, c frame) {
	if slices.Contains(callOps, c.Op) {
		value, err := callFor(b.o, c)
		what := ""
		if c.Op == "tryEvent" {
			what = fmt.Sprintf("data of event %q", c.Name)
		}
		s.facts = append(s.facts, fact{frame{Op: "resume", ID: c.ID, Err: s.errors.failureOf(err), body: value}, sourceOf(c), what})
		return
	}
	w := s.waitOf(b, c)
	w.id, w.of, w.block, w.source, w.bugs = c.ID, c.Of, b, sourceOf(c), s.bugs
	if c.Kind == "background" {
		s.inBackground(w)
	} else {
		s.waits = append(s.waits, w)
	}
}

// callFor carries out one of [callOps].
func callFor(o *reprise.Orchestration, c frame) (json.RawMessage, error) {
	switch c.Op {
	case "detach":
		return detach(o, c)
	case "send":
		return nil, reprise.NewEvent[any](c.Name).Send(o, reprise.InstanceID(c.Instance), valueOfBody(c.body))
	case "signal":
		t := needed(c.Target, "target")
		at := appendIf(nil, c.Time != 0, reprise.SignalAt(time.UnixMilli(c.Time).UTC()))
		return nil, operationOf[any](t).Signal(o, t.entityRef(), valueOfBody(c.body), at...)
	case "tryEvent":
		data, ok, err := reprise.NewEvent[json.RawMessage](c.Name).TryReceive(o)
		if err != nil {
			return nil, err
		}
		return arrayOf(appendIf(nil, ok, data)), nil
	case "patched":
		return json.Marshal(o.Patched(c.Name))
	case "deprecatePatch":
		o.DeprecatePatch(c.Name)
		return nil, nil
	case "recorded":
		return json.Marshal(o.Recorded(namedStep(needed(c.Target, "target"))))
	case "newId":
		return json.Marshal(o.NewID())
	case "random":
		return json.Marshal(o.Rand().Float64())
	}
	return json.Marshal(o.ShouldContinueAsNew())
}

func namedStep(t target) reprise.NamedStep {
	switch t.Kind {
	case "activity":
		return reprise.NewActivity[any, json.RawMessage](t.Name)
	case "orchestrator":
		return anyOrchestrator(t.Name)
	}
	panic(fmt.Sprintf("recorded takes an activity or an orchestrator, but %q is of the kind %q", t.Name, t.Kind))
}

func detach(o *reprise.Orchestration, c frame) (json.RawMessage, error) {
	t := needed(c.Target, "target")
	d, options := reprise.NewOrchestrator[any, json.RawMessage](t.Name), must(t.childOptions())
	var started struct {
		ID reprise.InstanceID `json:"id"`
	}
	var err error
	if c.Name == "" {
		started.ID, err = d.StartDetached(o, valueOfBody(c.body), options...)
	} else if err = reprise.StartAndSend(o, d, valueOfBody(c.body), reprise.NewEvent[any](c.Name), valueOfBody(c.Data), options...); err == nil {
		refuseIf(json.Unmarshal(t.Options, &started))
	}
	if err != nil {
		return nil, err
	}
	return json.Marshal(started.ID)
}

func setTag(o *reprise.Orchestration, c frame) error {
	if c.body == nil {
		o.DeleteTag(c.Name)
		return nil
	}
	var value string
	if json.Unmarshal(c.body, &value) != nil {
		return fmt.Errorf("set tag %q: its value must be a text", c.Name)
	}
	return o.SetTag(c.Name, value)
}

func writeLog(log *slog.Logger, c frame) error {
	var level slog.Level
	if err := level.UnmarshalText([]byte(c.Name)); err != nil {
		return fmt.Errorf("log a line: the level is %q; it must be debug, info, warn or error", c.Name)
	}
	var line struct {
		Message string         `json:"message"`
		Fields  map[string]any `json:"fields"`
	}
	if err := json.Unmarshal(c.body, &line); err != nil {
		return fmt.Errorf("log a line: %w", err)
	}
	var fields []slog.Attr
	for _, name := range slices.Sorted(maps.Keys(line.Fields)) {
		fields = append(fields, slog.Any(name, line.Fields[name]))
	}
	log.LogAttrs(context.Background(), level, line.Message, fields...)
	return nil
}

func withTimerName(o *reprise.Orchestration, c frame) *reprise.Orchestration {
	if c.Name == "" {
		return o
	}
	return o.WithTimerName(c.Name)
}

// needed returns a target that the command must have.
func needed(t *target, field string) target {
	if t == nil {
		panic(fmt.Sprintf("a command lacks its field %q", field))
	}
	return *t
}

// arrayOf has null for an item without a value.
func arrayOf(items []json.RawMessage) json.RawMessage {
	array := json.RawMessage{'['}
	for i, item := range items {
		if array = appendIf(array, i > 0, ','); len(item) == 0 {
			item = json.RawMessage("null")
		}
		array = append(array, item...)
	}
	return append(array, ']')
}
