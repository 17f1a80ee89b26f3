package partition

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition/internal/rewind"
	"github.com/reprise-run/reprise/partition/internal/rows"
)

var errNotBegun = rewind.NotRewindable(rewind.Refuse(history.ObjectionFrom, "it has not begun, so it has no step to go back to"))

// planRewind finds out how far an instance goes back, and what became of its decisions. The result cannot
// write yet. If the history could be read, a refusal comes with a result.
func planRewind(s Reader, a Address, r *Record, o RewindOptions) (*rewinding, error) {
	if o.BelowRerunLevel && r.Status != history.Failed && !o.WithParent {
		return nil, rewind.NotRewindable(rewind.ErrOnlyFailures)
	} else if r.Episodes == 0 {
		return nil, errNotBegun
	}
	options, err := guardOptions(s, a, r, o)
	if err != nil {
		return nil, err
	}
	p, err := readPast(s, a, r, options)
	if err != nil {
		return nil, err
	}
	if err := markUncalled(s, a, r, p.Past, o.Waits); err != nil {
		return nil, err
	}
	plan, refusal := rewind.NewPlan(p.Past, options)
	w := &rewinding{a: a, r: r, Plan: plan, sizes: p.sizes, staged: o.staged}
	w.children = p.KeptChildren(w.Cut)
	refused, err := w.findRefusals()
	if err != nil {
		return nil, err
	}
	earlier, err := w.readEarlier(s)
	if err != nil {
		return nil, err
	}
	inbox, unstoppable := w.readInbox(s)
	if unstoppable != nil && !errors.Is(unstoppable, history.ErrNotRewindable) {
		return nil, unstoppable
	}
	refusal = cmp.Or(refusal, unstoppable, w.check(earlier.Left))
	if err := cmp.Or(w.addLateOutcomes(s, inbox), w.addUnsent(s)); err != nil {
		return nil, err
	}
	undecided := w.MarkRedone()
	undecided = cmp.Or(w.MarkMessages(w.untaken, w.isRefused), undecided)
	if !o.forecast {
		note, err := w.Note()
		if err != nil {
			return nil, err
		}
		note.RefusedUpdates, note.Adoption = refused, o.Adoption
		w.extra = note.Extra()
	}
	allowed := o.Undone.AllowsRepeats()
	itemsErr, repeatsErr := w.checkItems(s, allowed), w.Settle(earlier)
	if refusal = cmp.Or(refusal, w.CheckSections(), undecided, w.checkDropped()); refusal == nil && itemsErr == nil {
		itemsErr = w.findItems(s, earlier.Left, allowed)
	}
	if allowed {
		repeatsErr = nil
	}
	if err := cmp.Or(refusal, repeatsErr, itemsErr, w.findProgress(s, allowed)); err != nil {
		return w, err
	}
	return w, cmp.Or(w.RefuseLaterChildren(), w.RefuseOvertaken())
}

// markUncalled notes the open activities whose functions were not called, because no code could read their input. Only
// their rows tell that.
func markUncalled(s Reader, a Address, r *Record, p *rewind.Past, waits func(*Activity) bool) error {
	if waits == nil || r.Status.Ended() {
		return nil
	}
	restored, err := ReadRestoration(s, a.Partition)
	if err != nil || !r.Created.After(restored.AnswersSince) { // after a backup, the old cluster may have gone on
		return err
	}
	return ReadActivities(s, a, func(id int32, row *Activity) bool {
		unsent := waits(row) || row.Options != nil && row.Options.AtMostOnce && row.MayHaveBegun.IsZero()
		ownKey := row.TaskKey == "" || row.TaskKey == history.TaskKey(r.Execution, id)
		if d := p.Decisions[id]; d != nil && unsent && ownKey && !row.MayHaveActed && strings.HasPrefix(row.LastFailure, history.FailureNoKey) {
			d.MarkNotBegun()
		}
		return true
	})
}

// readEarlier reads what the instance has besides its history.
func (w *rewinding) readEarlier(s Reader) (e rewind.Earlier, err error) {
	if w.untaken, err = readUntaken(s, w.a); err != nil {
		return e, err
	}
	w.Past.HasUntaken = len(w.untaken) > 0
	if w.movable, err = w.movableUpdates(s); err != nil {
		return e, err
	}
	if e.Left, err = ReadKept(s, w.a, nil); err != nil {
		return e, err
	}
	if len(e.Left) > 0 {
		if e.Marks, err = readMarks(s, w.a, nil); err != nil {
			return e, err
		}
	}
	e.Tries, err = readSharedTries(s, w.a, w.r)
	return e, err
}

// addLateOutcomes gives the decisions the outcomes that came too late for the history, also those of an inbox.
func (w *rewinding) addLateOutcomes(s Reader, inbox []history.Event) (err error) {
	for _, e := range inbox {
		if id, _ := history.OutcomeOf(e.Body); w.Past.Decisions[id] != nil {
			w.Past.Decisions[id].Outcome, w.Past.Decisions[id].OutcomeRow = &e, w.r.Episodes
		}
	}
	w.late, err = readKeptByID(s, w.r, rows.KeptPrefix(w.a, lateGroup))
	for id, k := range w.late {
		outcome, err := rows.DecodeEvent(k.Outcome)
		if err != nil {
			return err
		}
		if d := w.Past.Decisions[id]; d != nil && d.Outcome == nil && (k.TaskKey == "" || k.TaskKey == history.TaskKey(d.DecidedBy, id)) {
			d.Outcome, d.OutcomeRow = &outcome, w.r.Episodes
		}
	}
	return err
}

// check refuses what is too much for the entry that commits a rewind. left are the decisions that earlier rewinds have kept.
func (w *rewinding) check(left []history.KeptDecision) error {
	repeated, resent, updates := len(w.untaken), 0, len(w.reopenedUpdates())+len(w.movable)
	for _, d := range w.Past.Decisions {
		if d.IsOpen(w.Cut) && d.IsWork() {
			resent += againBytes(d) + PlaceBytes(w.r, d.Body)
			if d.Body.Kind() == history.KindSubOrchestrationInstanceCreated {
				resent += len(history.Note{Guard: w.Guard}.Extra())
			}
		}
		if d.Row >= w.Cut || d.IsWork() && d.IsOpen(w.Cut) {
			repeated++
		}
		if _, ok := d.Body.(*history.EntityLockRequested); ok && (d.CanceledRow < 0 || d.IsOpen(w.Cut)) {
			return w.RefuseSection()
		}
	}
	for _, events := range w.Past.Rows[w.Cut:] {
		for _, e := range events {
			switch e.Body.Kind() {
			case history.KindEventRaised:
				repeated++
			case history.KindUpdateRequested:
				updates++
			}
		}
	}
	if err := cmp.Or(refuseBeyond(updates, maxRewound, "updates would come again"), refuseBeyond(len(w.children), maxKeptChildren, "children would keep their IDs")); err != nil {
		return err
	}
	if !w.FailuresOnly { // held steps begin turn by turn, and time stands still until the first one
		w.holdsAll, w.rowsLeft, w.bytesLeft = w.staged || resent > maxResentBytes, maxRewound+repeated, maxCopiedBytes
		return nil
	}
	copied := w.lostBytes()
	for _, d := range left {
		copied += len(d.Input) + len(d.Outcome) + len(d.Intent.Target) + len(d.Intent.Name) + len(d.Ref)
	}
	repeated = max(repeated, len(w.children)) + updates
	w.rowsLeft, w.bytesLeft = maxRewound-repeated, maxCopiedBytes-copied
	return cmp.Or(refuseBelowLevel(copied, maxCopiedBytes, "bytes of inputs and results have followed its first failure"),
		refuseBelowLevel(resent, maxResentBytes, "bytes of inputs, tags and options would be sent again"),
		refuseBelowLevel(repeated, maxRewound, "decisions and messages have followed its first failure"))
}

// checkDropped is [rewinding.check] for the messages that the operator drops.
func (w *rewinding) checkDropped() error {
	count, bytes := 0, 0
	for _, m := range w.Messages {
		if m.Choice == history.Drop {
			count, bytes = count+1, bytes+InlineBytes(len(history.PayloadOf(m.Body)))
		}
	}
	return cmp.Or(refuseBeyond(count, maxRewound, "messages would be dropped"), refuseBeyond(bytes, maxResentBytes, "bytes of messages would be dropped"))
}

func refuseBeyond(n, most int, what string) error {
	if n > most {
		return rewind.NotRewindable(rewind.Refuse(history.ObjectionFrom, "%d %s; at most %d are allowed; go back to a later step, or restart it instead", n, what, most))
	}
	return nil
}

// refuseBelowLevel is for the limits of a cluster that cannot stage a rewind yet.
func refuseBelowLevel(n, most int, what string) error {
	if n > most {
		return fmt.Errorf("%w: %d %s; at most %d are allowed below format level %d; finish the upgrade of the cluster", history.ErrNotRewindable, n, what, most, history.RerunLevel)
	}
	return nil
}

// againBytes returns how many bytes of an entry it takes to begin again what a decision started, besides
// keys. The inputs of activities stay in the history.
func againBytes(d *rewind.Decision) int {
	if b, ok := d.Body.(*history.TaskScheduled); ok {
		return DemandBytes(b)
	}
	return SentBytes(d.Body)
}
