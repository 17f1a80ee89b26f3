package host

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"runtime"
	"slices"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/engine"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/internalapi"
)

// run is one execution of a guest's orchestrator. It gives the guest one fact at a time, and carries out the commands that
// follow. The engine stands still meanwhile, and runs one coroutine at a time, so a run needs no lock.
type run struct {
	talk   *talk
	o      *reprise.Orchestration
	hosted internalapi.Hosted
	engine *engine.Handle
	// execution is the one that the guest knows. It changes where a fork begins.
	execution history.ExecutionID

	// The guest may name each of these again at any time, so they stay as long as the execution.
	blocks  map[int]*block
	futures map[int]*future

	conditions map[int]*bool // of each "until" that waits
	errors     errorTable
	verdict    *fitAnswer // the last one, until the code runs again; it may be nil
	// unanswered counts the commands that will get a "resume", and open the blocks whose functions have not returned.
	unanswered, open int
	// bugs counts the steps that a panic has cut short, and lastBug describes the newest. The run goes on after one only to fail.
	bugs    int
	lastBug reprise.PanicError
}

// fact is a frame for the guest, with the names that a mistake in its handling needs.
type fact struct {
	frame
	source engine.Source // where the code goes on
	what   string        // names the value
}

// orchestrator returns the Go function that stands for an orchestrator of the guest.
//
//reprisevet:ignore the guest is the code, and the engine stands still while the host talks to it
func (g *guest) orchestrator(name, version string) func(*reprise.Orchestration, json.RawMessage) (json.RawMessage, error) {
	return func(o *reprise.Orchestration, input json.RawMessage) (json.RawMessage, error) {
		t, hosted := g.open(0), internalapi.Host(o)
		r := &run{
			talk: t, o: o, hosted: hosted, engine: hosted.Handle().(*engine.Handle),
			blocks: map[int]*block{}, futures: map[int]*future{}, conditions: map[int]*bool{},
			unanswered: 1, // like each block, the run has somebody who waits for it
			lastBug:    reprise.PanicError{Value: "the host has refused a step of the code"},
		}
		// Coroutines and queries outlast this function, so the guest needs the run until the engine closes it.
		r.engine.Guest().Begin(func() {
			t.close()
			go t.send(frame{Op: "drop"})
		})
		t.onBroken.Store(new(g.breaker(r.engine.Guest(), o.InstanceID())))
		hosted.CheckValues(r.messageFits)
		root := &block{kind: "scope"}
		err := r.runBlock(root, o, fact{
			frame: frame{Op: "run", Name: name, Version: version, body: input},
			what:  fmt.Sprintf("input of orchestration %q", name),
		})
		r.moveTo(engine.Source{Doing: "return"})
		return root.output, err
	}
}

// exchange gives the guest a fact, and returns the commands of its step. After a bug it does not return, so none of
// these is carried out.
func (r *run) exchange(f fact) (commands []frame, idle frame) {
	readOnly := r.engine.ReadOnly()
	if !readOnly && !r.engine.MayDecide() { // a deferred function has got here while the engine unloads the execution
		runtime.Goexit()
	}
	f.Now = internalapi.QuietNow(r.o).UnixMilli()
	if self := r.engine.Self(); r.execution != self.Execution && !readOnly {
		r.execution, f.Info = self.Execution, r.info()
	}
	r.verdict = nil
	commands, idle = r.talk.exchange(f.frame)
	switch {
	case idle.Err == nil, f.Op == "handle" && !idle.Err.Bug:
	case idle.Err.Unfit && f.what != "":
		r.moveTo(f.source)
		r.hosted.Park(f.what, errors.New(idle.Err.Message))
	default:
		r.panicFor(idle)
	}
	if readOnly {
		return commands, idle
	}
	if f.Op == "resume" {
		r.unanswered--
		for _, id := range slices.Sorted(maps.Keys(idle.Dropped)) {
			r.moveTo(f.source)
			r.hosted.DropsOfResult(r.future(id).Future, idle.Dropped[id])
		}
	}
	returns := 0
	for _, c := range commands {
		switch {
		case c.Op == "return" && c.Err != nil && (c.Err.Bug || !c.Err.failsBlock()):
			r.panicFor(c)
		case c.Op == "return" && c.Err != nil && r.blockOf(c.In).kind == "background" && !errors.Is(r.errors.errorOf(c.Err), reprise.ErrCanceled):
			r.panicFor(frame{At: cmp.Or(c.At, r.blockOf(c.In).at), Err: &failure{
				Message: fmt.Sprintf("background work has failed: %v; catch the error in its function", r.errors.errorOf(c.Err)), Stack: c.Err.Stack,
			}})
		case c.Op == "return", c.Op == "continueAsNew":
			returns++
		case slices.Contains(waitOps, c.Op), slices.Contains(callOps, c.Op):
			r.unanswered++
		}
	}
	if r.unanswered <= r.open-returns { // all that is unanswered are the open blocks themselves
		r.moveTo(f.source)
		if len(commands) > 0 {
			r.moveTo(sourceOf(commands[len(commands)-1]))
		}
		panic("the orchestrator waits for something that is not durable, such as I/O, a real timer or a promise that no step " +
			"resolves; move I/O into an activity, and wait only for what the orchestration gives you")
	}
	return commands, idle
}

// runInfo is what the code can learn of its run.
type runInfo struct {
	InstanceID  history.InstanceID  `json:"instanceId"`
	ExecutionID history.ExecutionID `json:"executionId"`
	TaskHub     history.TaskHub     `json:"taskHub"`
	Version     string              `json:"version"`
	Parent      *parentInfo         `json:"parent,omitempty"`
	Tags        map[string]string   `json:"tags,omitempty"`
}

type parentInfo struct {
	InstanceID history.InstanceID `json:"instanceId"`
	Name       string             `json:"name"`
}

// info avoids o.ExecutionID, which would add a pause to the history before the next local activity.
func (r *run) info() runInfo {
	info := runInfo{InstanceID: r.o.InstanceID(), ExecutionID: r.engine.Self().Execution, TaskHub: r.o.TaskHub(), Version: r.o.Version(), Tags: r.o.Tags()}
	if p := r.o.Parent(); p != nil {
		info.Parent = &parentInfo{p.Instance, p.Name}
	}
	return info
}

// messageFits asks the guest about an event, an update or a result from outside, before a wait or a handler gets it.
func (r *run) messageFits(m internalapi.Message, value any) (dropped [][]any, misfit error) {
	body := *value.(*json.RawMessage)
	if v := r.verdict; v != nil && v.message == m && bytes.Equal(v.body, body) {
		return v.dropped, v.misfit
	}
	_, idle := r.talk.guest.ask(frame{Op: "fits", Run: r.talk.number, Kind: m.Kind, Name: m.Name, body: body})
	if idle.Err != nil && idle.Err.Unfit { // a bug comes again when the code gets the value, and parks the run there
		dropped, misfit = [][]any{{}}, errors.New(idle.Err.Message)
	}
	if idle.body != nil {
		refuseIf(json.Unmarshal(idle.body, &dropped))
	}
	r.verdict = &fitAnswer{m, body, dropped, misfit}
	return dropped, misfit
}

// fitAnswer is an answer to "fits".
type fitAnswer struct {
	message internalapi.Message
	body    json.RawMessage
	dropped [][]any
	misfit  error
}

// nextInput returns the input of a command continueAsNew. Later it asks the guest, whose other work may have changed it.
func (r *run) nextInput(c frame) internalapi.Latest {
	asks := false
	return func() any {
		if asks {
			if _, c = r.talk.guest.ask(frame{Op: "nextInput", Run: r.talk.number}); c.Err != nil {
				r.panicFor(c)
			}
		}
		asks = true
		return valueOfBody(c.body)
	}
}

func sourceOf(c frame) engine.Source { return engine.Source{At: c.At, Doing: cmp.Or(c.Kind, c.Op)} }

func (r *run) moveTo(s engine.Source) (before engine.Source) { return r.engine.Guest().MoveTo(s) }

// panicFor passes on the bug that a frame reports.
func (r *run) panicFor(f frame) {
	r.moveTo(engine.Source{At: f.At, Stack: f.Err.Stack})
	r.lastBug = reprise.PanicError{Value: f.Err.Message, Stack: f.Err.Stack}
	panic(f.Err.Message)
}

// must returns v. An error means that the host refuses a command, which is a bug of the code.
func must[T any](v T, err error) T {
	refuseIf(err)
	return v
}

func refuseIf(err error) {
	if err != nil {
		panic(err.Error())
	}
}
