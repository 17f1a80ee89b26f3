package partition

import (
	"bytes"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition/internal/rewind"
)

// Each [rewind.Reply] has a kept row. A reply is never held back: the turn that gives another one is an impasse.

func keptReplyRow(a Address, u *history.UpdateCompleted) []byte {
	return keptKey(intentPrefix(a, history.ReplyIntent(u.Name, u.Request)), 0)
}

// keepReplies writes the rows.
func (w *rewinding) keepReplies(inline int) error {
	for _, reply := range w.Replies {
		u := reply.Decided
		k := kept{Intent: history.ReplyIntent(u.Name, u.Request), Input: u.Result, Mark: reply.Mark}
		if err := keep(w, w.r, keptReplyRow(w.a, u), k, inline); err != nil {
			return err
		}
	}
	return nil
}

// claimReply takes the kept row of a reply, if it has one, and notes a difference in [Effects].otherReplies. id is its
// decision, or [history.NoID].
func (g *guarded) claimReply(id int32, u *history.UpdateCompleted) error {
	if !g.r.MayRepeat() || g.t.endsWithoutCode() {
		return nil
	}
	key := keptReplyRow(g.a, u)
	old, err := readKept(g, key)
	if old == nil || err != nil {
		return err
	}
	if err := old.updateMark(g.claims, id); err != nil {
		return err
	}
	same := old.Mark.Step.Before == history.WasFailed && u.Failure != nil && !rewind.IsUnanswered(u)
	if old.Mark.Step.Before == history.WasCompleted && u.Failure == nil {
		same = g.fx.kept.repeats[id] != nil || bytes.Equal(old.Input, u.Result)
	}
	if !same && old.Mark.MustBeClaimed(g.choices) && len(g.fx.otherReplies) < maxPairsOfName {
		g.fx.otherReplies = append(g.fx.otherReplies, otherReply(old, u))
	}
	g.r.claim(old)
	return deleteKept(g, g.r, key)
}

// otherReply returns the line of a plan with both replies, or that of a missing reply.
func otherReply(old *kept, u *history.UpdateCompleted) history.PlannedStep {
	line, before, now := old.Mark.Unclaimed(), old.Input, u.Result
	if rewind.IsUnanswered(u) {
		return line
	}
	if line.Reason = history.ReasonOtherInput; line.Before == history.WasFailed {
		before = history.Payload("error: " + line.Failure)
	}
	if u.Failure != nil {
		now = history.Payload("error: " + rewind.ShownFailure(u.Failure))
	}
	showInputs(&line, before, now)
	return line
}
