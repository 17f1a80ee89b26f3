package engine

import (
	"runtime"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/goroutine"
)

// foreignUse is a use of the handle on a goroutine that user code made with the go
// statement. A panic on that goroutine would end the process, and then each node that
// takes over the instance. So that goroutine ends instead, after its deferred functions,
// and the orchestrator fails at its next use of the handle, or when it returns.
type foreignUse struct{ text, stack string }

func (u *foreignUse) String() string { return u.text }

func (u *foreignUse) failure() *history.Failure {
	return &history.Failure{Type: history.FailurePanic, Message: u.text, Stack: u.stack}
}

// foreignUses passes foreign uses to the program.
type foreignUses struct {
	// uses has the first use until the program takes it, which then keeps it in first.
	uses  chan *foreignUse
	first *foreignUse
	// onUse hears of each use.
	onUse func(text, stack string)
}

// refuseForeign ends the calling goroutine, which must not use the handle. If the
// goroutine runs other user code, refuseForeign panics instead, because that panic is
// recovered.
func (x *Execution) refuseForeign(text string) {
	stack, marked := callerStack()
	if marked {
		panic(text)
	}
	select {
	case x.foreign.uses <- &foreignUse{text, stack}:
	default: // this is not the first
	}
	if x.foreign.onUse != nil {
		x.foreign.onUse(text, stack)
	}
	runtime.Goexit()
}

// OnForeignUse sets a function that hears of each use of the handle on a goroutine that is
// not the orchestrator's own. It gets a text and that goroutine's stack, and runs on that
// goroutine. Call OnForeignUse before the code starts.
func (x *Execution) OnForeignUse(fn func(text, stack string)) { x.foreign.onUse = fn }

// failIfForeign panics if there was a foreign use: the code must not decide anything based
// on what that goroutine did.
func (x *Execution) failIfForeign() {
	if x.unwinding || x.foreign.first == nil && len(x.foreign.uses) == 0 {
		return
	}
	if !x.onOwnGoroutine() {
		x.refuseForeign(foreignAgain)
	}
	panic(x.firstForeignUse())
}

// foreignAgain is the text for foreign goroutines after the first.
const foreignAgain = "reprise: an orchestration was used on another goroutine again"

// firstForeignUse returns the first foreign use, or nil. Only the code's own goroutine may
// call it.
func (x *Execution) firstForeignUse() *foreignUse {
	select {
	case u := <-x.foreign.uses:
		if x.foreign.first == nil {
			x.foreign.first = u
		}
	default:
	}
	return x.foreign.first
}

// onOwnGoroutine reports whether the caller is the coroutine that runs. It serves only to detect a foreign use; no
// decision depends on it.
func (x *Execution) onOwnGoroutine() bool { return x.current.goroutine == goroutine.Current() }
