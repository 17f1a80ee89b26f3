package partition

import (
	"fmt"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/pack"
)

// A grace is a timer with a [history.AwaitedStep]. The step is the value of the timer's row, so a new leader finds it
// when it loads its timers.

// startTimer carries out a TimerCreated. The grace of an activity that never began ends at once.
func startTimer(s Store, a Address, r *Record, id int32, b *history.TimerCreated, t Turn, fx *Effects) {
	if b.Step != nil && t.NotBegun[b.Step.TaskID] {
		fired := &history.TimerFired{TimerID: id, FireAt: t.Began, NotBegun: true}
		fx.Returned = append(fx.Returned, &InboxMessage{Event: arrivedEvent(t.Began, fired)})
		return
	}
	createTimer(s, a, r, id, withJitter(a, r, id, b, t.Episode.Jitter), fx)
}

// timerValue returns the value of a timer's row. step may be nil.
func timerValue(step *history.AwaitedStep) []byte {
	if step == nil {
		return emptyValue
	}
	c := pack.NewRecord(16+len(step.Name)+len(step.Child), 4)
	awaitedFields(c, step)
	return c.W.Bytes()
}

// DecodeAwaited reads the value of a timer's row. It returns nil if the timer is no grace.
func DecodeAwaited(value []byte) (*history.AwaitedStep, error) {
	if len(value) <= len(emptyValue) {
		return nil, nil
	}
	step, c := &history.AwaitedStep{}, pack.OpenRecord(value)
	awaitedFields(c, step)
	if err := c.Close(); err != nil {
		return nil, fmt.Errorf("decode the step of a timer: %w", err)
	}
	return step, nil
}

func awaitedFields(c *pack.Codec, step *history.AwaitedStep) {
	pack.Number(c, &step.TaskID)
	pack.Text(c, &step.Name)
	pack.Text(c, &step.Child)
	c.Bool(&step.Local)
}

// noteGrace notes it if the outcome of a decision says that a canceled activity never began.
func (p *past) noteGrace(decision, outcome history.Body) {
	timer, _ := decision.(*history.TimerCreated)
	if fired, ok := outcome.(*history.TimerFired); ok && fired.NotBegun && timer != nil && timer.Step != nil {
		if d := p.decisions[timer.Step.TaskID]; d != nil {
			d.notBegun = true
		}
	}
}
