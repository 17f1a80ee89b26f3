package preview

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster/internal/manage/scheduled"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/builtin"
	"github.com/reprise-run/reprise/internal/rewindways"
	"github.com/reprise-run/reprise/internal/shell"
	"github.com/reprise-run/reprise/internal/stepnames"
)

// maxEvents bounds the histories that the preview of a rewind reads.
const maxEvents = 500_000

// refusedPatience is how long a refusal waits for the plans of further children.
const refusedPatience = 500 * time.Millisecond

// Source reads what the plan of a rewind needs.
type Source struct {
	Forecast func(context.Context, api.ForecastRequest) (api.Forecast, error)
	Status   func(context.Context, api.StatusRequest) (api.Instance, error)
	// OpenChild returns a child with this name that has not ended, or "".
	OpenChild func(_ context.Context, parent api.InstanceRef, name string) (history.InstanceID, error)
	// Job is set if a job asks that has a point or decisions.
	Job *InJob
	// Reason is that of a rewind.
	Reason string
	// Displacement returns why the queue of an instance would not take it back, or "".
	Displacement func(context.Context, api.Instance, history.QueueAge) (string, error)
	// HasSaga reports whether the code of an instance has registered an undo, or nobody can tell.
	HasSaga func(context.Context, api.InstanceRef) (bool, error)
	// Schedules is asked only about a run of a schedule.
	Schedules scheduled.Runs
}

// RewindPlan says what a rewind does to an instance and to those below it.
type RewindPlan struct {
	history.Preview
	// Guard and Found are for the request to the leader: that of the top run, if the preview names one.
	Guard *history.Guard
	Found *api.RewindFindings
	// Covered are the runs whose points the rewind takes care of, also if it is refused.
	Covered []history.InstanceID
	// Reopening is what its schedule says. It is zero if the rewind is refused for more than an overlap.
	Reopening scheduled.Reopening
	// Reached are the instances below it that are rewound, too. KeptFailed are the children whose failures their parents keep.
	Reached, KeptFailed []history.InstanceID
	// Events is how many a fork gets.
	Events int64
}

// Rewind returns the plan of a rewind. It reads each child that the rewind reaches; after the first objection,
// only those that answer soon. A leader of the previous release needs a guard that is not nil.
func Rewind(ctx context.Context, root api.Forecast, choice history.Undone, guard *history.Guard, from Source) (RewindPlan, error) {
	if claims(root) {
		return planDecisions(ctx, root, guard, from)
	}
	t, named := rewoundTree{search: newSearch(from, choice, guard.With()), action: history.Rewind}, root.Instance.Ref
	req, root, err := t.start(ctx, root)
	if err == nil {
		err = t.addRoot(ctx, req.Found, root)
	}
	if err != nil {
		return RewindPlan{}, err
	}
	if t.out.Guard, t.out.Covered = req.Guard, t.chosen; req.Instance != named {
		t.out.Top = req.Instance.ID
	}
	return t.finish(ctx, root)
}

func (t *rewoundTree) request(root api.Forecast) api.ForecastRequest {
	return api.ForecastRequest{Instance: root.Instance.Ref, Action: t.action, Undone: t.choice, Guard: t.guard}
}

// finish reads the children, and returns the plan.
func (t *rewoundTree) finish(ctx context.Context, root api.Forecast) (RewindPlan, error) {
	req := t.request(root)
	for t.hasUnread() && t.out.Refusal == "" {
		if err := t.addNext(ctx, req); err != nil {
			return RewindPlan{}, err
		}
	}
	if t.action == history.Rewind && t.out.Refusal == "" && !t.choice.AllowsRepeats() {
		if err := t.checkChosenIDs(ctx, req.Instance, false, t.plan.childrenAnew()); err != nil {
			return RewindPlan{}, err
		}
	}
	brief, cancel := context.WithTimeout(ctx, refusedPatience)
	defer cancel()
	for t.hasUnread() && !t.out.Incomplete {
		t.out.Incomplete = t.addNext(brief, req) != nil // the refusal holds without this child
	}
	if t.sum.MoreChildren += len(t.sum.Children) - t.read; t.sum.MoreChildren > 0 {
		t.plan.Unused = nil // they may apply to the others
	}
	if t.action == history.Rewind {
		t.checkKeptResults()
		t.refuseSecondRedo()
		if text, err := checkOpenChildren(ctx, req.Instance, &t.plan.Plan, t.guard, t.from); err != nil {
			return RewindPlan{}, err
		} else if text != "" {
			t.refuse(text, history.ObjectionDecision)
		}
		t.refuseUnreached()
		t.refuseUnused()
	} else if t.sum.MoreChildren > 0 && t.out.Refusal == "" {
		t.addUnread(fmt.Sprintf("%d of its sub-orchestrations were not read", t.sum.MoreChildren))
	}
	stepnames.Shorten(&t.plan.Plan)
	again := t.out.Reopening
	if t.out.Refusal != "" {
		t.out.Reached, t.out.KeptFailed, t.out.Reopening = nil, nil, scheduled.Reopening{}
	}
	if again.Objection == history.ObjectionOverlap { // it comes last, because a job waits until it is over
		t.refuse(again.Refusal, again.Objection)
	}
	t.noteUnnamed()
	p := t.out
	p.Plan, p.Incomplete = &t.plan.Plan, p.Incomplete || t.unread != ""
	if p.Refusal != "" {
		p.Preview = withShortRefusal(p.Preview, p.Found.Refusal)
		return p, nil
	}
	if t.action != history.Rewind {
		p.Consequences = t.consequencesAnew(root.Instance)
		return p, nil
	}
	p.Consequences, p.RunsAgain, p.MoreRunAgain = t.consequences(root.Instance), t.sum.Reruns, t.sum.Activities-len(t.sum.Reruns)
	p.Incomplete = t.sum.MoreChildren > 0 || t.purged > 0
	return p, nil
}

// rewoundTree adds up the forecasts of an instance and those below it.
type rewoundTree struct {
	search
	action  history.Action
	as      history.InstanceID    // of a restart or a fork; empty: a random one
	missed  []history.InstanceID  // those that have dropped events
	batches []history.BatchStatus // that have failed, and go back

	out       RewindPlan
	plan      treePlan
	sum       history.RewindForecast // its lists have the same bounds as for one instance
	events    int64                  // that were read
	read      int                    // of sum.Children
	lastPoint int                    // so many of them must be read, because the last one has a point
	// These count children by what happens to them.
	purged, refused, reopened int
	firstRefusal              string
	unread                    string // the first reason why the plan of a restart or a fork lacks steps
	takenID                   string // see chosenids.go
	followed                  bool   // a child has [history.ChildPoint].Followed
	// repeats counts the objections that the permission to repeat work would overrule, if the refusal begins with one.
	repeats int
}

// maxNamed is how many repeats a refusal names.
const maxNamed = 5

// refuse adds objections to the whole rewind. The text of the first is shown. If that advises to allow repeats, so are
// those of the others that this would overrule.
func (t *rewoundTree) refuse(text string, codes ...history.Objection) {
	t.plan.Object(codes...)
	first, repeats := t.out.Refusal == "", slices.Contains(codes, history.ObjectionRepeats)
	if first {
		t.out.Refusal, t.out.Found.Refusal = Sentences(text), strings.TrimPrefix(text, notRewindable)
	}
	if !repeats || !first && t.repeats == 0 {
		return
	}
	if t.repeats++; !first && t.repeats <= maxNamed {
		t.extendRefusal("besides, " + strings.TrimPrefix(text, notRewindable))
	}
}

func (t *rewoundTree) extendRefusal(text string) {
	t.out.Refusal += " " + Sentences(text)
	t.out.Found.Refusal += "; " + text
}

// noteUnnamed warns if allowing repeats would overrule more than the refusal names.
func (t *rewoundTree) noteUnnamed() {
	const advice = "; see first what would run, with --allow-repeats --dry-run"
	switch {
	case t.repeats > maxNamed:
		t.extendRefusal(fmt.Sprintf("the flag also overrules %d more of its sub-orchestrations", t.repeats-maxNamed) + advice)
	case t.repeats > 0 && t.sum.MoreChildren > 0:
		t.extendRefusal("the flag also applies to sub-orchestrations that were not read" + advice)
	}
}

var notRewindable = api.ErrNotRewindable.Error() + ": "

func (t *rewoundTree) addRoot(ctx context.Context, found *api.RewindFindings, f api.Forecast) error {
	t.out.Found, t.out.Undone = cmp.Or(found, &api.RewindFindings{Execution: f.Instance.Execution}), f.Rewind.Undone
	t.plan = newTreePlan(f.Rewind.Plan)
	t.out.Found.Open = !f.Instance.Status.Ended()
	if t.plan.Point == history.PointMissing || t.lost { // nothing else matters then
		t.refuse(f.Obstacle, objectionsOf(f.Rewind)...)
		return nil
	}
	t.refuseGone()
	displaced, err := t.displacement(ctx, f)
	if err != nil {
		return err
	}
	if displaced != "" {
		t.out.Undone = nil // no choice helps
		t.refuse(displaced, history.ObjectionDisplaced)
	}
	if t.action == history.Rewind && isFailedBatch(f.Instance) {
		if t.plan.Steps, t.plan.MoreSteps, t.plan.From = nil, 0, nil; f.Obstacle != "" {
			t.plan = newTreePlan(f.Rewind.Plan)
		}
		if err := t.guardBatch(ctx, f.Instance); err != nil {
			return err
		}
	} else if t.action == history.Rewind {
		t.guardAlone(ctx, f.Instance)
	} else if displaced == "" && f.Rewind.Plan == nil {
		t.addUnplanned(f)
	}
	if err := t.askSchedule(ctx, f.Instance); err != nil { // first, because it may object to what no flag overcomes
		return err
	}
	if f.Obstacle != "" {
		t.refuse(f.Obstacle, objectionsOf(f.Rewind)...)
	}
	if err := t.addRewound(ctx, f, false); err != nil || t.action == history.Rewind {
		return err
	}
	ref := f.Instance.Ref
	return errors.Join(t.checkShared(ctx, f), t.checkChosenIDs(ctx, ref, t.as != ref.ID, f.Rewind.Children))
}

// checkKeptResults refuses to repeat a step that the operator has meant to keep. If another step with its name has a
// result, or may have one, the decision is for that one.
func (t *rewoundTree) checkKeptResults() {
	if t.plan.MoreSteps+t.sum.MoreChildren > 0 {
		return
	}
	completed := make(map[string]bool)
	for _, s := range t.plan.Steps {
		completed[s.Name] = completed[s.Name] || s.Before == history.WasCompleted
	}
	for i, s := range t.plan.Steps {
		repeats := s.Before == history.WasUnknown && s.Fate != history.FateKeep && s.Reason != history.ReasonUnclaimed
		if repeats && !completed[s.Name] && t.guard.Has(history.KeepResult, s.Name) && !t.guard.Chooses(history.RunAgain, s.Number, s.Name) {
			t.plan.Steps[i].Choices = []history.Choice{history.KeepFailure, history.RunAgain}
			t.refuse(fmt.Sprintf("step %q has no result to keep, and would run again; to prevent that, add --keep-failure %s",
				s.Name, shell.Join([]string{s.Name})), history.ObjectionDecision)
		}
	}
}

func (t *rewoundTree) askSchedule(ctx context.Context, in api.Instance) (err error) {
	var r scheduled.Reopening
	switch avoidRepeats := !t.choice.AllowsRepeats(); {
	case t.action != history.Rewind: // a restart reads the last result again
		r, err = t.from.Schedules.Check(ctx, in, t.as, avoidRepeats && t.action == history.Fork)
	case in.Status.Ended(): // otherwise it just runs on for its schedule
		r, err = t.from.Schedules.CheckRewind(ctx, in, avoidRepeats)
	}
	t.out.Reopening, t.out.Found.Scheduled = r, r.Scheduled != nil
	if r.Refusal != "" && r.Objection != history.ObjectionOverlap {
		t.refuse(r.Refusal, r.Objection)
	}
	return err
}

// guardAlone refuses the rewind of a child whose parent has got its outcome, until the operator decides for it. Its own
// guard cannot see what the runs above have done since. The plan then has the child as a step of its parent; see
// rewindways.Above.
func (t *rewoundTree) guardAlone(ctx context.Context, in api.Instance) {
	if in.Parent == nil || in.Parent.Instance.IsEntity() || !in.Status.Ended() {
		return
	}
	parent := in.Parent.Instance
	if t.guard.Has(history.RunAgain, in.Name) {
		t.plan.Unused = slices.DeleteFunc(t.plan.Unused, func(d history.Decision) bool { return d.Choice == history.RunAgain && d.Step == in.Name })
		t.guardSagaAbove(ctx, in)
		return
	}
	if builtin.IsPart(in.Parent.Name) && in.Status != history.Completed {
		t.refuse("it is an item of a batch, which would not get its result; "+retryAdvice(parent), history.ObjectionImpossible)
		return
	}
	before, used, condition := history.WasFailed, "may have handled its failure", "nothing replaces this one, and nothing was refunded"
	if in.Status == history.Completed {
		before, used, condition = history.WasCompleted, "has used its result", "that one may keep the old result"
	}
	t.plan.Steps = append(t.plan.Steps, history.PlannedStep{
		Instance: parent, Number: history.NoID, Kind: history.StepChild, Name: in.Name, Target: in.Ref.ID,
		Before: before, Fate: history.FateDecide, Reason: history.ReasonOvertaken,
	})
	t.refuse(fmt.Sprintf("it is a part of %q, which %s; look at that orchestration first; to rewind that one with it, add --with-parents; only if %s, add --run-again %s",
		parent, used, condition, shell.Join([]string{in.Name})), history.ObjectionParent)
}

func (t *rewoundTree) guardSagaAbove(ctx context.Context, in api.Instance) {
	if parent := in.Parent.Instance; t.choice.Choice() != history.KeepUndone && t.from.sagaAbove(ctx, in) {
		t.out.Undone = []history.UndoneStep{{Instance: parent, Step: history.UnknownSteps}}
		t.refuse(fmt.Sprintf("it is a part of %q, and a saga above it may have undone steps, or still may; "+
			"check that their effects are in force; then use --undone keep", parent), history.ObjectionUndone)
		t.plan.KeepOnly = true
	}
}

func (t *rewoundTree) displacement(ctx context.Context, f api.Forecast) (string, error) {
	if f.Rewind.QueueAge == 0 {
		return "", nil
	}
	return t.from.Displacement(ctx, f.Instance, f.Rewind.QueueAge)
}

func (t *rewoundTree) hasUnread() bool {
	return t.read < len(t.sum.Children) && t.events < maxEvents || t.read < t.lastPoint
}

func (t *rewoundTree) addNext(ctx context.Context, req api.ForecastRequest) error {
	child := t.sum.Children[t.read]
	req.Instance.ID, req.Child, req.Guard = child.ID, &child, t.guard.ForChildren()
	add := t.addChild
	if t.action != history.Rewind {
		add = t.addRestartedChild
	} else if child.Point != nil {
		add = t.addReopened
	}
	if err := add(ctx, req); err != nil {
		return fmt.Errorf("read its sub-orchestration %q: %w", child.ID, err)
	}
	t.read++
	return nil
}

func (t *rewoundTree) addChild(ctx context.Context, req api.ForecastRequest) error {
	id := req.Child.ID
	switch f, err := t.from.Forecast(ctx, req); {
	case errors.Is(err, api.ErrNotFound) && req.Child.MustExist && !t.choice.AllowsRepeats():
		t.plan.correct(id, history.FateDecide, history.ReasonChildGone)
		t.refuse(fmt.Sprintf("its sub-orchestration %q does not exist, so it would start from the beginning, and repeat "+
			"whatever it has done; add --allow-repeats if that does no harm", id), history.ObjectionRepeats)
	case errors.Is(err, api.ErrNotFound):
		t.purged++
		t.plan.correct(id, history.FateRun, history.ReasonNewKey)
	case errors.Is(err, api.ErrExists):
		t.plan.correct(id, history.FateKeep, history.ReasonReplaced)
		t.addRefused(id, "another instance has its ID")
	case err != nil:
		return err
	case req.Child.WasKeptOutBy(f.Instance.Parent) && !t.choice.AllowsRepeats():
		t.plan.correct(id, history.FateDecide, history.ReasonTakenID)
		t.refuse(fmt.Sprintf("its sub-orchestration %q was not started because another run has that ID, and it would get the outcome of that run, "+
			"whose input may differ; add --allow-repeats if that run does the same work, or else purge that run first", id), history.ObjectionRepeats)
		if api.RewoundWithParent(f.Instance.Status) { // the same flag would overrule the objections of that run
			return t.addFailedChild(ctx, req, f)
		}
	case api.RewoundWithParent(f.Instance.Status):
		return t.addFailedChild(ctx, req, f)
	case req.Child.WasKeptOutBy(f.Instance.Parent):
		t.plan.correct(id, history.FateKeep, history.ReasonAdopted)
	case f.Instance.Status.Ended():
		t.plan.correct(id, history.FateKeep, history.ReasonResultKept)
	default:
		t.plan.correct(id, history.FateKeep, history.ReasonAwaited)
	}
	return nil
}

// addFailedChild refuses the whole tree if the child needs a choice, or has a point. If no choice would help, it only fails again.
func (t *rewoundTree) addFailedChild(ctx context.Context, req api.ForecastRequest, f api.Forecast) error {
	id, undone := req.Child.ID, f.Rewind.Undone
	t.out.Undone = append(t.out.Undone, undone[:min(len(undone), history.MaxReruns-len(t.out.Undone))]...)
	displaced, err := t.displacement(ctx, f)
	switch codes := objectionsOf(f.Rewind); {
	case err != nil:
		return err
	case req.Child.Point != nil && displaced != "":
		t.refuse(fmt.Sprintf("in its sub-orchestration %q, %s", id, displaced), history.ObjectionDisplaced)
	case f.Obstacle != "" && (req.Child.Point != nil || len(undone) > 0 || displaced == "" && (slices.Contains(codes, history.ObjectionRepeats) || slices.Contains(codes, history.ObjectionDecision))):
		t.refuse(fmt.Sprintf("in its sub-orchestration %q, %s", id, strings.TrimPrefix(f.Obstacle, notRewindable)), codes...)
	case displaced != "" || f.Obstacle != "":
		t.events += f.Instance.HistoryEvents
		t.addRefused(id, cmp.Or(displaced, f.Obstacle))
		return nil
	}
	if f.Rewind.Uncancels && !req.Child.Canceled && !t.choice.AllowsRepeats() {
		t.plan.Uncancels = true
		t.refuse(fmt.Sprintf("its sub-orchestration %q was canceled, and would forget that and do the rest of its work; "+
			"leave it as it is with --keep-failure, or add --allow-repeats to take the cancellation back", id), history.ObjectionRepeats)
	}
	t.out.Reached = append(t.out.Reached, id)
	if !isFailedBatch(f.Instance) || f.Obstacle != "" {
		t.plan.addChild(f.Rewind.Plan)
	}
	return t.addRewound(ctx, f, req.Child.Conditional)
}

// objectionsOf returns the codes of a forecast. That of an instance whose status allows no rewind has no plan.
func objectionsOf(f history.RewindForecast) []history.Objection {
	if f.Plan == nil {
		return nil
	}
	return f.Plan.Objections
}

func (t *rewoundTree) addRefused(id history.InstanceID, reason string) {
	t.plan.correct(id, history.FateKeep, history.ReasonStaysFailed)
	if t.refused++; t.refused == 1 {
		t.firstRefusal = fmt.Sprintf("The sub-orchestration %q fails again. %s", id, Sentences(reason))
	}
}

// addRewound adds a run that does work again.
func (t *rewoundTree) addRewound(ctx context.Context, f api.Forecast, conditional bool) error {
	one, sum := f.Rewind, &t.sum
	t.events += f.Instance.HistoryEvents
	if t.action == history.Rewind && isFailedBatch(f.Instance) {
		b, err := t.describeBatch(ctx, f.Instance.Ref)
		if err != nil {
			return err
		}
		if t.batches = append(t.batches, b); t.plan.Point == history.PointOwnError { // the same code may well succeed
			t.plan.Point = history.PointFailedStep
		}
	}
	if f.Instance.HasDroppedEvents {
		t.missed = append(t.missed, f.Instance.Ref.ID)
	}
	sum.Activities += one.Activities
	sum.Calls += one.Calls
	t.out.KeptFailed = append(t.out.KeptFailed, rewindways.KeptFailed(one.Plan)...)
	sum.Unrepeatable = stepnames.List(sum.Unrepeatable).With(one.Unrepeatable...)
	for _, r := range one.Reruns[:min(len(one.Reruns), history.MaxReruns-len(sum.Reruns))] {
		r.Conditional = r.Conditional || conditional
		sum.Reruns = append(sum.Reruns, r)
	}
	sum.MoreChildren += one.MoreChildren
	for _, c := range one.Children {
		if c.Conditional = c.Conditional || conditional; c.Point == nil && len(sum.Children) >= history.MaxWantedChildren {
			sum.MoreChildren++
		} else if sum.Children = append(sum.Children, c); c.Point != nil {
			t.lastPoint = len(sum.Children)
		}
	}
	return t.checkCopy(ctx, f.Instance.Ref)
}
