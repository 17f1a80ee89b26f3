package rewind

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/codecs"
	"github.com/reprise-run/reprise/internal/decision"
)

// Way says how far a rewind goes back.
type Way struct {
	Cut int64 // the first episode that is taken again
	// failedIn is the cut that the failure needs. Steps that are redone may need an earlier one.
	failedIn int64
	Undone   []*Undo // those that the code forgets
	// Uncancels is set if the run forgets a cancellation; see [Past.canceledIn].
	Uncancels bool

	point history.PlanPoint
	from  *Decision // nil: no step is the point, or the chosen one is refused
	anew  bool      // the code asks for that step again, because it has not failed
	// renewed are the steps that get a new result, and firstUndone is the first undone one of them; see redo.go.
	renewed     []renewal
	firstUndone *Decision
	// Messages are those that came after the first of them; see messages.go.
	Messages []Message
	dropped  map[history.Body]bool
}

// WayBack returns the way of a rewind, also if it is refused.
func (p *Past) WayBack(o Options) (Way, error) {
	w, choice := Way{Cut: int64(len(p.Rows)), point: history.PointMissing}, o.Choice
	fromErr := Refuse(history.ObjectionFrom, "it has not failed; name the step to which it goes back; use --from")
	if status := p.End.Status; status.Ended() && status != history.Completed {
		w, fromErr = p.wayToFailure(o), nil
	}
	if o.Guard.From != "" {
		var chosen Way
		if chosen, fromErr = p.chosenWay(o); fromErr == nil {
			w = chosen
		} else if chosen.point == history.PointMissing || w.point == history.PointMissing {
			w.point, w.from = cmp.Or(chosen.point, history.PointChosen), nil
		}
	}
	if w.failedIn = w.Cut; w.anew { // the failures that have arrived with its episode came before the step
		w.failedIn = w.from.Row + 1
	}
	fromErr = cmp.Or(fromErr, w.reopen(p, o))
	for cut := int64(-1); cut != w.Cut; { // an earlier cut may take back the cancellation of further steps
		cut = w.Cut
		w.findUndone(p, o)
		renewed, _ := w.findRenewed(p, o) // [Plan.MarkRedone] objects
		p.messagesAfter(renewed, func(row int64, _ history.Event) { w.Cut = min(w.Cut, row) })
	}
	anyEndCounts := o.Guard.From != "" || o.KeepsCancellation && p.End.Status != history.Failed
	if p.canceledIn() >= w.Cut || anyEndCounts && fromErr == nil && slices.ContainsFunc(p.Rows[w.Cut:], asksToEnd) {
		if w.Uncancels = true; w.point == history.PointFailedStep {
			w.point = history.PointEnded
		}
	}
	err := RefuseUndone(w.Undone, choice)
	if err == nil && w.Cut < p.forkedIn {
		err = Refuse(history.ObjectionUndone, "a saga has undone a step from before the fork, which cannot run again; %s", keepOrRestart)
	}
	if err == nil {
		err = p.refuseUnreadKeys(w.Undone, o)
	}
	return w, cmp.Or(fromErr, err)
}

// findUndone sets [Undo].stepRunsAgain and [Way].Undone. It moves the cut to before the steps that are redone.
func (w *Way) findUndone(p *Past, o Options) {
	newest := slices.SortedStableFunc(slices.Values(p.Undos), func(x, y *Undo) int { return int(y.Since) - int(x.Since) })
	backOffs := p.backOffs(w.Cut)
	w.Undone = nil
	for _, u := range newest {
		if u.stepRunsAgain = w.runsStepAgain(p, u, o.Guard, backOffs); !w.forgets(p, u) || !u.MayHaveActed() {
			continue
		}
		if w.Undone = append(w.Undone, u); o.Choice.Choice() == history.RedoUndone && len(u.Tries) > 0 {
			w.Cut = min(w.Cut, p.RowOf(u.Tries[0]))
		}
	}
}

// forgets reports whether the code forgets an undo, and so takes its step for one in force. An undo from before the failure
// is a part of the run's work, and the code must claim it like any other step, unless its step runs again.
func (w *Way) forgets(p *Past, u *Undo) bool {
	return p.RowOf(u.Since) >= w.failedIn || w.anew && u.Since > w.from.ID || u.stepRunsAgain
}

// runsStepAgain reports whether the operator lets the step of an undo run again. That needs a step which the code has
// canceled behind the cut, or whose retry was due. Any other one keeps its failure; see [Plan.keepSettled].
func (w *Way) runsStepAgain(p *Past, u *Undo, g *history.Guard, backOffs map[*Decision]backOff) bool {
	if len(u.Tries) == 0 {
		return false
	}
	last := p.Decisions[slices.Max(u.Tries)]
	chosen := func(id int32) bool {
		try := p.Decisions[id]
		return try != nil && g.Chooses(history.RunAgain, p.numberOf(try, u), try.Name())
	}
	if last == nil || last.HasResult() || !slices.ContainsFunc(u.Tries, chosen) {
		return false
	}
	waitsAtCut := backOffs[last].atCut && p.RowOf(u.Since) >= w.Cut // the open timer may be another one
	return max(last.askedRow, last.CanceledRow) >= w.Cut && !last.Failed() || backOffs[last].retryDue && (waitsAtCut || last.EndedIn() >= w.Cut)
}

// wayToFailure returns the way to the first failure that still matters. If none does, the code itself has failed, and it
// takes the last episode again.
//
// A failure is settled if the code went on without it: when the code decided what came next, nothing
// else ran, and the error with which it ended does not name the failure. For example, the code has
// paid in another way. If the instance went back to before that, the customer would pay twice.
func (p *Past) wayToFailure(o Options) Way {
	if p.WasInterrupted() || len(o.Held) > 0 { // the last rewind has chosen the point, from a history that had more
		return Way{Cut: int64(len(p.Rows) - 1), point: history.PointInterrupted}
	}
	w := Way{Cut: p.gaveUpIn(), point: history.PointOwnError}
	if p.timedOut() && len(p.expired) > 0 {
		w.point, w.from = history.PointTimeout, p.expired[w.Cut]
		if waits := slices.Collect(maps.Values(p.expired)); len(waits) == 1 {
			w.from = waits[0]
		}
	}
	goTo := func(row int64, point history.PlanPoint, d *Decision) {
		if row <= w.Cut {
			w.Cut, w.point, w.from = row, point, d
		}
	}
	failures, canceled := p.failures()
	if p.keepsFailures {
		failures = nil
	}
	settled := p.settled(w.Cut)
	named, rest := p.wrapped(failures), ""
	if p.OnWorker {
		named, rest = p.printed(failures)
	}
	if o.KeepsCancellation && p.canceledIn() == canceled {
		isCleanup := func(d *Decision) bool {
			return named[d] && p.failedIn(d) > canceled && (d.Undo != nil || d.firstTry().Row >= canceled)
		}
		if i := slices.IndexFunc(failures, isCleanup); i >= 0 {
			return Way{Cut: max(p.failedIn(failures[i]), p.forkedIn), point: history.PointFailedStep, from: failures[i]}
		}
	}
	for _, d := range slices.Backward(failures) {
		if named[d] || d.EndedIn() >= settled && !d.lastTry().HasResult() {
			goTo(p.failedIn(d), history.PointFailedStep, d)
		}
	}
	goTo(p.codecFailedIn(settled, rest), history.PointFailedStep, nil)
	goTo(canceled, history.PointEnded, nil)
	w.Cut = max(w.Cut, p.forkedIn) // what was before belongs to another instance, too
	return w
}

// codecFailedIn returns the first episode, not before from, with a recorded error of the codec, or else one beyond the
// history. The code would get that error again as long as the history has it. Where text counts, it must name the error.
func (p *Past) codecFailedIn(from int64, text string) int64 {
	first := int64(len(p.Rows))
	for row := first - 1; row >= from; row-- {
		for _, e := range p.Rows[row] {
			if message := codecs.TextOf(e.Body); message != "" && (!p.OnWorker || strings.Contains(text, message)) {
				first, text = row, strings.Replace(text, message, "", 1)
			}
		}
	}
	return first
}

// failures returns the decisions whose outcome was a failure, in the order in which these arrived,
// and the episode in which the instance was asked to end.
func (p *Past) failures() (all []*Decision, canceled int64) {
	canceled = int64(len(p.Rows))
	for row, events := range p.Rows {
		for _, e := range events {
			if of, ok := history.OutcomeOf(e.Body); ok && p.Decisions[of] != nil && p.Decisions[of].Failed() {
				all = append(all, p.Decisions[of])
			}
			switch e.Body.(type) {
			case *history.LocalTaskRun:
				if d := p.Decisions[e.ID]; d.Local != nil && d.Local.Last == d && !d.HasResult() {
					all = append(all, d)
				}
			case *history.ExecutionCancelRequested, *history.ExecutionTerminated:
				canceled = min(canceled, int64(row))
			}
		}
	}
	return all, canceled
}

// canceledIn returns the episode in which somebody has canceled a run that has then failed, or -1. A child that has ended
// as canceled counts, too. The server's cancellation at a limit does not: a rewind is meant to take that back.
func (p *Past) canceledIn() int64 {
	if p.End.Status != history.Failed && p.End.Status != history.Canceled {
		return -1
	}
	return int64(slices.IndexFunc(p.Rows, func(events []history.Event) bool { return slices.ContainsFunc(events, IsWantedCancellation) }))
}

// asksToEnd reports whether somebody has canceled or terminated the run in an episode.
func asksToEnd(episode []history.Event) bool {
	return slices.ContainsFunc(episode, func(e history.Event) bool {
		return IsWantedCancellation(e) || e.Body.Kind() == history.KindExecutionTerminated
	})
}

// IsWantedCancellation reports whether an event is a cancellation, but not that of the server at a limit.
func IsWantedCancellation(e history.Event) bool {
	if e.Body.Kind() != history.KindExecutionCancelRequested {
		return false
	}
	note, err := e.Note()
	return err != nil || !note.Overrun // if in doubt, the cancellation stays
}

// settled returns the episode after the last one in which the code went on while nothing ran. It has failed in
// the episode last.
func (p *Past) settled(last int64) int64 {
	rows := int64(len(p.Rows))
	begin := make([]int, rows+2) // how many more run when the code decides in an episode than in the one before
	for _, d := range p.Decisions {
		from, end := d.Row+1, rows
		if b, ok := d.Body.(*history.TimerCreated); ok && b.Step != nil && p.awaitsCanceled {
			from = d.Row // the code gets the failure only after this grace
		} else if !d.IsWork() {
			continue
		}
		switch {
		case d.Outcome != nil:
			end = d.OutcomeRow
		case d.CanceledRow >= 0:
			end = d.CanceledRow + 1
		}
		begin[from]++
		begin[max(end, from)]--
	}
	settled, running := int64(0), 0
	for row := range last {
		if running += begin[row]; running == 0 && !p.savesLocalIn(row) && !p.looksIn(row) {
			settled = row + 1
		}
	}
	return settled
}

// savesLocalIn reports whether an episode has paused just behind a local activity. For the code, the next one is a part of it.
func (p *Past) savesLocalIn(row int64) bool {
	name, paused := history.BeginsLocal(p.Rows[row][len(p.Rows[row])-1].Body)
	return paused && name == ""
}

// firstPartOf returns the first of the episodes that only such pauses divide. Those depend on the speed of the activities.
func (p *Past) firstPartOf(row int64) int64 {
	for row > 0 && p.savesLocalIn(row-1) {
		row--
	}
	return row
}

// looksIn reports whether an episode has ended with a look. For the code, the next one is a part of it.
func (p *Past) looksIn(row int64) bool { return history.Episode{Decided: p.Rows[row]}.Look() != "" }

// WasInterrupted reports whether the server has ended the instance after a rewind, before the code had a turn.
func (p *Past) WasInterrupted() bool {
	rewound, byServer := p.LacksRewind, false
	for _, e := range p.Rows[len(p.Rows)-1] {
		switch b := e.Body.(type) {
		case *history.ExecutionRewound:
			rewound = rewound || b.Fork == ""
		case *history.ExecutionCompleted:
			f := b.Failure // with these two, the end stands for a turn that has taken its messages
			replacesTurn := f != nil && (f.Type == history.FailureTooLarge || f.Type == history.FailureStreamFull)
			byServer = e.ID == history.NoID && !replacesTurn || b.Status == history.Terminated
		}
	}
	return rewound && byServer
}

// failedIn returns the episode to which a rewind goes back to repair a failure. A worker's invalid call would fail again,
// so the code must make it anew. A further try may be refused for what became of the earlier ones, so these begin anew.
func (p *Past) failedIn(d *Decision) int64 {
	if b, ok := d.Body.(*history.TaskScheduled); ok && b.Options != nil && b.Options.Refused != nil {
		if first := p.Decisions[d.ID-b.SinceFirst]; first != nil && first.Failed() {
			d = first
		}
	}
	if d.Local != nil || p.OnWorker && decision.RefusedCall(d.Event) != nil {
		return d.Row
	}
	return d.OutcomeRow
}

func isRewind(e history.Event) bool { return e.Body.Kind() == history.KindExecutionRewound }
