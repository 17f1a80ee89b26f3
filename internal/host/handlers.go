package host

import (
	"encoding/json"
	"errors"
	"fmt"

	"github.com/reprise-run/reprise"
)

func updateOf(c frame) reprise.Update[json.RawMessage, any] {
	return reprise.NewUpdate[json.RawMessage, any](c.Name)
}

// handler returns the Go function for that of "onQuery", "onUpdate" or "checkUpdate".
func (r *run) handler(b *block, c frame, kind string) func(json.RawMessage) (any, error) {
	return func(input json.RawMessage) (any, error) {
		before := r.moveTo(sourceOf(c)) // it runs in the wait of some coroutine
		f := fact{frame: frame{Op: "handle", ID: c.ID, Check: c.Op == "checkUpdate", body: input}, source: sourceOf(c)}
		var idle frame
		if r.engine.ReadOnly() {
			idle = r.look(f)
		} else {
			_, idle = r.advance(strand{b, visitor}, f)
		}
		r.moveTo(before)
		if idle.Err != nil && idle.Err.Unfit {
			return nil, reprise.NonRetryable(&reprise.PayloadError{What: fmt.Sprintf("input of %s %q", kind, c.Name), Err: errors.New(idle.Err.Message)})
		}
		return valueOfBody(idle.body), r.errors.errorOf(idle.Err)
	}
}

// look is [run.advance] for a query or a check. A replay does not repeat these, so they must change nothing.
func (r *run) look(f fact) (idle frame) {
	commands, idle := r.exchange(f)
	for _, c := range commands {
		switch c.Op {
		case "log":
			refuseIf(writeLog(r.o.Log(), c))
		case "now":
			r.o.Now()
		default:
			r.moveTo(sourceOf(c))
			r.engine.RefuseReadOnly("use " + sourceOf(c).Doing)
		}
	}
	return idle
}

// takeUpdates keeps what "reply" needs. The futures are done, and the code gets their values.
func takeUpdates(o *reprise.Orchestration, futures ...*future) error {
	for _, f := range futures {
		if f.isUpdate && f.asked == nil {
			update, err := reprise.Future[asked](f.Future).Await(o)
			if err != nil {
				return err
			}
			f.asked = &update
		}
	}
	return nil
}

func (r *run) reply(c frame) {
	f := r.futureOf(c)
	if f.asked == nil {
		panic("the code replies to an update that it has not received")
	}
	f.asked.Reply(valueOfBody(c.body), r.errors.errorOf(c.Err))
}
