package replay

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/engine"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/codecs"
	"github.com/reprise-run/reprise/internal/envelope"
)

// patience is how long the code of one episode may run. A leader parks an instance after the same time.
const patience = time.Minute

// Errors of a [Player], besides *[history.NondeterminismError].
var (
	// ErrUnbound: the registry has no function for the name and the version of the instance, or cannot read its
	// payloads.
	ErrUnbound = errors.New("the program has no code for it")
	// ErrStuck: the code loops or blocks. Go cannot stop it, so its goroutine stays.
	ErrStuck = fmt.Errorf("the code did not return within %v; it loops, or waits for something outside Reprise", patience)
)

// Player plays the history of one execution, episode by episode. After an error it can only be closed. It
// is not safe for concurrent use.
type Player struct {
	code   *engine.Execution
	codec  reprise.Codec
	idle   chan struct{} // has an element while no code runs
	events int           // replayed so far
}

// NewPlayer returns a player with the code for an orchestrator in a version. The error is [ErrUnbound].
func NewPlayer(registry *reprise.Registry, of engine.Identity, name, version string) (*Player, error) {
	program, err := registry.OrchestratorOf(name, version)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrUnbound, err)
	}
	p := &Player{code: engine.New(program, of), codec: registry.Codec(), idle: make(chan struct{}, 1)}
	p.idle <- struct{}{}
	return p, nil
}

// Replay checks that the code decides what the next episodes have recorded.
func (p *Player) Replay(ctx context.Context, episodes []history.Event) error {
	if err := envelope.MissingKeyIn(p.codec, episodes); err != nil {
		return fmt.Errorf("%w: %w", ErrUnbound, err)
	}
	p.events += len(episodes)
	err := p.run(ctx, func() error { return p.code.Replay(episodes) })
	switch failed, ok := errors.AsType[*codecs.Error](err); {
	case !ok:
		return err
	case failed.Transient: // it says nothing about the code
		return reprise.Transient(err)
	case failed.Differs != nil:
		return failed.Differs
	default:
		return failed.Why.Mark(fmt.Errorf("%w: %w", ErrUnbound, err))
	}
}

// CheckEnd is for after the last episode. Its error is a *[history.NondeterminismError] if the code has panicked
// without a different decision so far, and would park for that when it wakes up.
func (p *Player) CheckEnd() error {
	if panicked := p.code.UnrecordedPanic(); panicked != nil {
		return &history.NondeterminismError{EventIndex: p.events, Decided: panicked.Error(), Site: panicked.Site}
	}
	return nil
}

// errNotRecorded stops code that calls a local activity without a recorded outcome.
var errNotRecorded = errors.New("the outcome of the local activity is not recorded")

// Redo lets the code decide freely on the events that arrived in the next episode. Local activities get
// their recorded outcomes. It returns how the code ends, or nil if it goes on.
func (p *Player) Redo(ctx context.Context, episode []history.Event) (*history.ExecutionCompleted, error) {
	var arrived []history.Event
	var locals []*history.LocalTaskRun
	for _, e := range episode {
		if local, ok := e.Body.(*history.LocalTaskRun); ok {
			locals = append(locals, local)
		} else if e.ID == history.NoID {
			arrived = append(arrived, e)
		}
	}
	p.code.SetLocalRunner(func(task engine.LocalTask) (history.Payload, *history.Failure, error) {
		if len(locals) == 0 || locals[0].Name != task.Name {
			return nil, nil, errNotRecorded
		}
		recorded := locals[0]
		locals = locals[1:]
		return recorded.Result, recorded.Failure, nil
	})
	p.code.LetFail(true)
	p.code.KeepEditionOf(episode)
	var now history.Episode
	err := p.run(ctx, func() (err error) {
		now, err = p.code.Run(arrived)
		return err
	})
	switch {
	case errors.Is(err, errNotRecorded):
		return nil, nil
	case err != nil:
		return nil, err
	}
	return now.Completion(), nil
}

// Close runs the deferred functions of code that still waits. It does not wait for code that is stuck.
// The error is [ErrStuck] if a deferred function does not return, or that of the context.
func (p *Player) Close(ctx context.Context) error {
	unload := func() error {
		p.code.Close()
		return nil
	}
	if len(p.idle) == 0 {
		p.start(unload)
		return nil
	}
	return p.run(ctx, unload)
}

// run runs user code, and gives up if it does not return.
func (p *Player) run(ctx context.Context, code func() error) error {
	select {
	case err := <-p.start(code):
		return err
	case <-time.After(patience):
		return ErrStuck
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// start runs user code on a goroutine of its own, as soon as no other code runs.
func (p *Player) start(code func() error) <-chan error {
	ended := make(chan error, 1)
	go func() {
		var err error
		<-p.idle
		defer func() { // unloading ends the goroutine
			p.idle <- struct{}{}
			ended <- err
		}()
		err = code()
	}()
	return ended
}

// Started returns the event with which a history begins; nil if there is none among the events.
func Started(events []history.Event) *history.ExecutionStarted {
	for _, e := range events {
		if started, ok := e.Body.(*history.ExecutionStarted); ok {
			return started
		}
	}
	return nil
}
