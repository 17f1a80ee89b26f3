package engine

import (
	"strings"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/patches"
)

// The leader cancels a run that has exceeded a limit of events or streams, so that it can clean up.
// It drops what does not fit. So the run must fail, even if its code never notices the cancellation.

// overrun is what an execution knows of that.
type overrun struct {
	told     *history.Failure // by the leader, for the next episode
	recorded *history.Failure
}

// SetOverrun gives the failure with which the execution must end; nil: it has exceeded no limit.
func (x *Execution) SetOverrun(f *history.Failure) { x.overrun.told = f }

// MustFail reports whether the execution has exceeded such a limit. The first answer true is recorded.
func (h *Handle) MustFail() bool {
	if !h.x.unwinding && !h.x.recordOverrun() {
		h.x.blockForever()
	}
	return h.x.overrun.recorded != nil
}

// recordOverrun decides the marker if that is due. It returns false if the history differs.
func (x *Execution) recordOverrun() (ok bool) {
	f := x.overrun.told
	if x.replay.active {
		f = x.nextOverrun()
	}
	if f == nil || x.overrun.recorded != nil {
		return true
	}
	x.overrun.recorded = f
	marker := patches.Overrun + f.Type + ": " + f.Message
	_, ok = x.decide(&history.PatchApplied{Patch: strings.ToValidUTF8(marker[:min(len(marker), history.MaxPatchNameBytes)], "")})
	return ok
}

// nextOverrun returns the failure in the next recorded decision, or nil.
func (x *Execution) nextOverrun() *history.Failure {
	if x.replay.cursor >= len(x.replay.recorded) {
		return nil
	}
	p, ok := x.replay.recorded[x.replay.cursor].Body.(*history.PatchApplied)
	if !ok || !strings.HasPrefix(p.Patch, patches.Overrun) {
		return nil
	}
	kind, message, _ := strings.Cut(p.Patch[len(patches.Overrun):], ": ")
	return &history.Failure{Type: kind, Message: message}
}

// replace returns the end of an execution whose code has chosen the given one.
func (o overrun) replace(end *history.ExecutionCompleted) *history.ExecutionCompleted {
	if o.recorded == nil {
		return end
	}
	f := *o.recorded
	if end.Failure != nil { // it may name steps
		f.Message += "; then: " + end.Failure.Message
	}
	if end.Status == history.Failed { // a parent must not take it for a cancellation
		f.Inner = []*history.Failure{end.Failure}
	}
	return failed(f.Bounded())
}

// dropsItems reports whether a stream was full. Later items would leave a gap.
func (o overrun) dropsItems() bool { return o.told != nil && o.told.Type == history.FailureStreamFull }
