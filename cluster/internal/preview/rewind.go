package preview

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/stepnames"
	"github.com/reprise-run/reprise/partition"
	"github.com/reprise-run/reprise/partition/leader"
)

// maxEvents bounds the histories that the preview of a rewind reads.
const maxEvents = 500_000

// Source reads what the plan of a rewind needs.
type Source struct {
	Forecast func(context.Context, leader.ForecastRequest) (leader.Forecast, error)
	// Notes returns those that a history lacks. known is false if nobody can tell.
	Notes func(context.Context, leader.InstanceRef) (notes history.Notes, known bool, err error)
	// UndoneAbove returns the steps that the nearest parent has undone after it gave up the instance, or may have.
	// clause follows the name of that parent in the refusal. Without steps, it says that a parent's history is gone.
	UndoneAbove func(context.Context, leader.Instance) (steps []history.UndoneStep, clause string, err error)
	// Displacement returns why the queue of an instance would not take it back, or "".
	Displacement func(context.Context, leader.Instance, history.QueueAge) (string, error)
}

// UnknownSteps stands for those of a history that lacks notes, and NoNotes says why that is refused.
const (
	UnknownSteps = "steps that are not known"
	NoNotes      = "the history does not say whether a saga has undone steps, and no running code of this release can replay it; " +
		"start such code, or check the effects by hand and use --undone keep"
)

// RewindPlan says what a rewind does to an instance and to those below it.
type RewindPlan struct {
	history.Preview
	Found *leader.RewindFindings
	// Displaced is set if the refusal is that of the queue.
	Displaced bool
	// Refused is the forecast of the instance whose steps cause the refusal.
	Refused partition.RewindForecast
	// MissingChild is set if the refusal is that this child would start anew.
	MissingChild history.InstanceID
}

// Rewind returns the plan of a rewind. It reads each child that the rewind reaches.
func Rewind(ctx context.Context, root leader.Forecast, choice history.Undone, from Source) (RewindPlan, error) {
	t := rewoundTree{choice: choice}
	req := leader.ForecastRequest{Instance: root.Instance.Ref, Action: history.Rewind, Undone: choice}
	found, err := t.complete(ctx, from, req, &root)
	if err != nil {
		return RewindPlan{}, err
	}
	if age := root.Rewind.QueueAge; age != 0 {
		refusal, err := from.Displacement(ctx, root.Instance, age)
		if err != nil {
			return RewindPlan{}, err
		}
		if refusal != "" {
			found.Refusal = refusal
			return RewindPlan{Preview: history.Preview{Refusal: Sentences(refusal)}, Found: found, Displaced: true}, nil
		}
	}
	if root.Instance.Parent != nil && root.Instance.Status == history.Failed && choice.Choice() != history.KeepUndone {
		above, clause, err := from.UndoneAbove(ctx, root.Instance)
		if err != nil {
			return RewindPlan{}, err
		}
		if len(above) > 0 {
			t.sum.Undone, found.Refusal = above, fmt.Sprintf("it is a part of %q, %s", above[0].Instance, clause)
		}
		t.unchecked = t.unchecked || clause != ""
	}
	if refusal := cmp.Or(found.Refusal, root.Obstacle); refusal != "" {
		return RewindPlan{Preview: history.Preview{Refusal: Sentences(refusal), Undone: t.sum.Undone}, Found: found, Refused: root.Rewind}, nil
	}
	t.addRewound(root, false)
	next := 0
	for ; next < len(t.sum.Children) && t.events < maxEvents; next++ {
		child := t.sum.Children[next]
		req.Instance.ID, req.Child = child.ID, &child
		f, err := from.Forecast(ctx, req)
		displaced := ""
		if age := f.Rewind.QueueAge; err == nil && age != 0 {
			displaced, err = from.Displacement(ctx, f.Instance, age)
		}
		if displaced != "" && (f.Rewind.Interrupted || f.Rewind.NeedsRepeats) { // it cannot run, so it need not hold up the others
			f.Rewind.Interrupted, f.Rewind.NeedsRepeats, f.Obstacle = false, false, displaced
		}
		if err == nil {
			found.Refusal, err = t.checkChild(ctx, from, req, f)
		} else if errors.Is(err, leader.ErrNotFound) && child.MustExist && !choice.AllowsRepeats() {
			found.Refusal = fmt.Sprintf("its sub-orchestration %q does not exist, so it would start from the beginning, and repeat "+
				"whatever it has done; add --allow-repeats if that does no harm", child.ID)
			return RewindPlan{Preview: history.Preview{Refusal: Sentences(found.Refusal), Undone: t.sum.Undone}, Found: found, MissingChild: child.ID}, nil
		}
		if found.Refusal != "" {
			return RewindPlan{Preview: history.Preview{Refusal: Sentences(found.Refusal), Undone: t.sum.Undone}, Found: found, Refused: f.Rewind}, nil
		}
		f.Obstacle = cmp.Or(f.Obstacle, displaced)
		if err := t.addChild(child, f, err); err != nil {
			return RewindPlan{}, fmt.Errorf("read its sub-orchestration %q: %w", child.ID, err)
		}
	}
	t.sum.MoreChildren += len(t.sum.Children) - next
	return RewindPlan{Preview: history.Preview{
		Consequences: t.consequences(root.Instance), RunsAgain: t.sum.Reruns, MoreRunAgain: t.sum.Activities - len(t.sum.Reruns),
		Incomplete: t.sum.MoreChildren > 0 || t.purged > 0, Undone: t.sum.Undone,
	}, Found: found}, nil
}

// complete reads a forecast again if its history lacks notes, and adds its undone steps.
func (t *rewoundTree) complete(ctx context.Context, from Source, req leader.ForecastRequest, f *leader.Forecast) (*leader.RewindFindings, error) {
	req.Found = &leader.RewindFindings{Execution: f.Instance.Execution}
	if f.Rewind.LacksNotes {
		notes, known, err := from.Notes(ctx, req.Instance)
		if req.Found.Notes = notes; len(notes) > 0 {
			*f, err = from.Forecast(ctx, req)
		}
		if err != nil {
			return nil, err
		}
		t.unchecked = t.unchecked || !known
		if !known && f.Rewind.NeedsNotes && f.Obstacle == "" && len(f.Rewind.Undone) == 0 && t.choice.Choice() != history.KeepUndone {
			f.Obstacle, req.Found.Refusal = NoNotes, NoNotes
			f.Rewind.Undone = []history.UndoneStep{{Instance: req.Instance.ID, Step: UnknownSteps}}
		}
	}
	undone := f.Rewind.Undone
	t.sum.Undone = append(t.sum.Undone, undone[:min(len(undone), history.MaxReruns-len(t.sum.Undone))]...)
	return req.Found, nil
}

// checkChild says why steps of a child that may act twice forbid the rewind of the whole tree. The message of its parent
// does not bring it the notes that it lacks, so its forecast stays as it is.
func (t *rewoundTree) checkChild(ctx context.Context, from Source, req leader.ForecastRequest, f leader.Forecast) (refusal string, err error) {
	whole := f
	if _, err := t.complete(ctx, from, req, &whole); err != nil {
		return "", err
	}
	if r := whole.Rewind; len(r.Undone)+len(r.Dated)+len(r.Handled)+len(r.Unrepeatable) == 0 && !f.Rewind.Interrupted && !f.Rewind.NeedsRepeats {
		return "", nil
	}
	if whole.Obstacle != "" {
		return fmt.Sprintf("in its sub-orchestration %q, %s", req.Instance.ID, strings.TrimPrefix(whole.Obstacle, leader.ErrNotRewindable.Error()+": ")), nil
	}
	if t.choice.Choice() == history.RedoUndone && len(whole.Rewind.Undone) > len(f.Rewind.Undone) {
		return fmt.Sprintf("an earlier release has undone steps of its sub-orchestration %q; rewind that one first", req.Instance.ID), nil
	}
	return "", nil
}

// rewoundTree adds up the forecasts of an instance and those below it.
type rewoundTree struct {
	sum       partition.RewindForecast // its lists have the same bounds as for one instance
	events    int64                    // that were read
	choice    history.Undone
	unchecked bool // a history lacks notes, and no code can replay it; or that of a parent is gone
	// These count children by what happens to them.
	revived, running, purged, refused int
	firstRefusal                      string
}

func (t *rewoundTree) addChild(child partition.WantedChild, f leader.Forecast, err error) error {
	switch {
	case errors.Is(err, leader.ErrNotFound):
		t.purged++
	case errors.Is(err, leader.ErrExists):
		t.addRefused(child.ID, "another instance has its ID")
	case err != nil:
		return err
	case f.Obstacle != "":
		t.events += f.Instance.HistoryEvents
		t.addRefused(child.ID, f.Obstacle)
	case leader.RewoundWithParent(f.Instance.Status):
		t.revived++
		t.addRewound(f, child.Conditional)
	case f.Instance.Status.Ended():
		t.sum.Results++
	default:
		t.running++
	}
	return nil
}

func (t *rewoundTree) addRefused(id history.InstanceID, reason string) {
	if t.refused++; t.refused == 1 {
		t.firstRefusal = fmt.Sprintf("The sub-orchestration %q fails again. %s", id, Sentences(reason))
	}
}

func (t *rewoundTree) addRewound(f leader.Forecast, conditional bool) {
	one, sum := f.Rewind, &t.sum
	t.events += f.Instance.HistoryEvents
	sum.Activities += one.Activities
	sum.Unclear += one.Unclear
	sum.Calls += one.Calls
	sum.Results += one.Results
	sum.Dated = stepnames.List(sum.Dated).With(one.Dated...)
	sum.Handled = stepnames.List(sum.Handled).With(one.Handled...)
	sum.Unrepeatable = stepnames.List(sum.Unrepeatable).With(one.Unrepeatable...)
	for _, r := range one.Reruns[:min(len(one.Reruns), history.MaxReruns-len(sum.Reruns))] {
		r.Conditional = r.Conditional || conditional
		sum.Reruns = append(sum.Reruns, r)
	}
	room := min(len(one.Children), partition.MaxWantedChildren-len(sum.Children))
	for _, c := range one.Children[:room] {
		c.Conditional = c.Conditional || conditional
		sum.Children = append(sum.Children, c)
	}
	sum.MoreChildren += one.MoreChildren + len(one.Children) - room
}

func (t *rewoundTree) consequences(root leader.Instance) (s consequences) {
	sum := t.sum
	redoes := len(sum.Undone) > 0 && t.choice.Choice() == history.RedoUndone
	if redoes {
		s.add("A saga has undone %s. It goes back to the first undone step, and these steps run again under new keys.", history.UndoneText(sum.Undone))
		s.add("A step that has succeeded since then also runs again if its input changes.")
		s.add("Keys of your own, such as an order number, stay the same, so a service may ignore the step as a duplicate.")
	} else {
		s.add("It goes back to just before its failure, and continues from there.")
	}
	if len(sum.Undone) > 0 && !redoes {
		s.add("A saga has undone %s, but the results are kept. Restore the effects by hand first.", history.UndoneText(sum.Undone))
	}
	if t.choice.AllowsRepeats() {
		s.add("Repeats are allowed, so a step that has had its effect may have it again.")
	}
	if len(sum.Dated) > 0 {
		s.add("These steps may act twice if their input depends on o.Now(): %s.", stepnames.List(sum.Dated))
	}
	if len(sum.Handled) > 0 {
		s.add("These steps run again, although later steps may depend on their failure: %s.", stepnames.List(sum.Handled))
	}
	if len(sum.Unrepeatable) > 0 {
		s.add("These activities run again, although they are to run at most once, and may have had their effect: %s.", stepnames.List(sum.Unrepeatable))
	}
	if t.unchecked {
		s.add("The history does not say whether a saga has undone steps. Check that first, because their results are kept.")
	}
	if sum.Activities+sum.Calls+sum.MoreChildren+t.purged == 0 && !redoes {
		s.add("No activity runs again. If the code itself has failed, deploy the fix first.")
	}
	s.count(sum.Activities, "1 activity runs again.", "%d activities run again.")
	s.count(sum.Unclear, "1 activity may have had its effect already.", "%d activities may have had their effect already.")
	if slices.ContainsFunc(sum.Reruns, func(r history.Rerun) bool { return r.Conditional }) {
		s.add("What began after the first failure runs again only if the code calls it again.")
	}
	s.count(sum.Calls, "1 call of an entity has no result, and is sent again.", "%d calls of entities have no result, and are sent again.")
	s.count(sum.Results, "1 result is kept.", "%d results are kept.")
	s.count(t.revived, "1 sub-orchestration is rewound, too.", "%d sub-orchestrations are rewound, too.")
	s.count(t.running, "1 sub-orchestration has not ended, and is awaited again.", "%d sub-orchestrations have not ended, and are awaited again.")
	s.count(t.purged,
		"1 sub-orchestration no longer exists, and starts from the beginning. All its activities run again; they are not listed.",
		"%d sub-orchestrations no longer exist, and start from the beginning. All their activities run again; they are not listed.")
	if t.refused > 0 {
		s = append(s, t.firstRefusal)
	}
	s.count(t.refused-1, "1 other sub-orchestration fails again, too.", "%d other sub-orchestrations fail again, too.")
	s.count(sum.MoreChildren,
		"The preview has left out 1 sub-orchestration, so more may run again.", "The preview has left out %d sub-orchestrations, so more may run again.")
	s.ifChild(root, "Its parent %q does not get the new result, unless the parent is rewound.")
	return s
}
