package preview

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sync/errgroup"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/builtin"
	"github.com/reprise-run/reprise/internal/shell"
)

// One rule says which runs of a tree go back. A chosen run goes back to its own point; if it has none, its children are
// chosen. With a release as the point, so are the children that have begun before that point.
// A run also goes back to the first child that goes back. Only the top run gets a request; it passes the points down.
// No point lies in a batch.
//
// A request chooses one run, which is the top unless it has [history.Guard].WithParents. With that, a job chooses all
// runs of the tree that fit its filter.

// InJob describes the job to which a rewind belongs.
type InJob struct {
	ID      history.InstanceID // empty in a dry run
	Matches func(context.Context, *api.Instance) (bool, error)
}

// A search reads at most maxSearched runs, searchedAtOnce of them at a time.
const (
	maxSearched    = 10_000
	searchedAtOnce = 16
)

// search finds the points in a tree.
type search struct {
	from   Source
	choice history.Undone
	guard  *history.Guard
	line   []api.Instance // the run of the request, and those above it

	searched int
	chosen   []history.InstanceID
	// pointed has the forecasts of children with a point of their own, so that the plan need not read them again.
	pointed map[history.InstanceID]api.Forecast
	cached  int64           // the events of their histories
	names   map[string]bool // of the children that go back
	gone    []history.WantedChild
	lost    bool // it is not known where the point is
}

func newSearch(from Source, choice history.Undone, guard *history.Guard) search {
	return search{from: from, choice: choice, guard: guard, pointed: make(map[history.InstanceID]api.Forecast), names: make(map[string]bool)}
}

// start returns the request for the plan, with its forecast. f is that of the run which the operator has named.
func (s *search) start(ctx context.Context, f api.Forecast) (api.ForecastRequest, api.Forecast, error) {
	if err := s.readLine(ctx, f.Instance); err != nil {
		return api.ForecastRequest{}, f, err
	}
	top, named := f.Instance, f.Instance.Ref.ID
	if s.guard.WithParents {
		top = s.line[len(s.line)-1]
	}
	req := api.ForecastRequest{Instance: top.Ref, Action: history.Rewind, Undone: s.choice, Guard: s.guard, Found: &api.RewindFindings{Execution: top.Execution}}
	if top.Ref.ID != named { // whatever is found, the top run must not take the request for its own
		req.Guard = &history.Guard{From: string(named), Pick: history.PickChild}
	}
	if req.Found.Point = pointWords(s.guard, ""); top.Ref.ID != named && s.from.Job == nil {
		req.Found.Point = pointWords(s.guard, named)
	}
	refuse := func(point history.PlanPoint, code history.Objection, format string, args ...any) (api.ForecastRequest, api.Forecast, error) {
		plan := &history.Plan{Guarded: true, Stage: history.PlanProposed, Point: point, Objections: []history.Objection{code}}
		s.lost, f.Obstacle, f.Rewind = true, fmt.Sprintf(format, args...), history.RewindForecast{Plan: plan}
		return req, f, nil
	}
	switch text := s.batchRefusal(); {
	case text != "":
		return refuse("", history.ObjectionImpossible, "%s", text)
	case s.jobWasThere():
		return refuse(history.PointMissing, history.ObjectionFrom, "the job has rewound it already")
	case !s.guard.WithParents && (hasPoint(f) && s.guard.Pick != history.PickRelease || !s.passesDown() || !mayHaveChildren(f.Rewind.Plan)):
		return req, f, nil
	}
	all, err := s.from.Forecast(ctx, api.ForecastRequest{Instance: top.Ref, Action: history.Rewind, Undone: s.choice, Guard: s.guard, Search: true})
	if err != nil {
		return req, f, err
	}
	p, err := s.pointIn(ctx, all, false)
	switch {
	case err != nil:
		return req, f, err
	case s.searched > maxSearched:
		return refuse("", history.ObjectionImpossible, "it has more than %d sub-orchestrations in which the step may lie; rewind single ones, with --with-parents", maxSearched)
	case top.Ref.ID != named && (!slices.Contains(s.chosen, named) || p == nil && f.Obstacle == ""):
		return refuse("", history.ObjectionParent, "the history of %q does not lead to it any more; rewind it alone", top.Ref.ID)
	case p != nil:
		req.Guard, req.Found.Below = p.Guard(s.guard), p.Below
		if s.from.Job != nil && (s.guard.WithParents || len(p.Below) > 0) {
			req.Found.Job = s.from.Job.ID
		}
		f, err = s.from.Forecast(ctx, req)
	}
	return req, f, err
}

// readLine reads the runs above one, if they matter.
func (s *search) readLine(ctx context.Context, in api.Instance) error {
	matter := s.guard.WithParents || s.from.Job != nil || s.guard.Has(history.RunAgain, in.Name)
	for s.line = append(s.line, in); matter && len(s.line) <= history.MaxDepth; s.line = append(s.line, in) {
		if in.Parent == nil || in.Parent.Instance.IsEntity() {
			break
		}
		ref := api.InstanceRef{Hub: in.Ref.Hub, ID: in.Parent.Instance}
		parent, err := s.from.Status(ctx, api.StatusRequest{Instance: ref})
		if in = parent; errors.Is(err, api.ErrNotFound) {
			break
		} else if err != nil {
			return fmt.Errorf("read its parent %q: %w", ref.ID, err)
		}
	}
	return nil
}

// jobWasThere reports whether the job has rewound the tree from this run, or from one above it. All may still fit its filter.
func (s *search) jobWasThere() bool {
	return s.from.Job != nil && s.from.Job.ID != "" && slices.ContainsFunc(s.line, func(in api.Instance) bool {
		return slices.ContainsFunc(in.Earlier, func(e history.EarlierExecution) bool { return e.Job == s.from.Job.ID })
	})
}

// hasPoint is also true if nobody can tell. The plan then has the reason.
func hasPoint(f api.Forecast) bool {
	p := f.Rewind.Plan
	return p == nil || p.Point != history.PointMissing
}

func mayHaveChildren(p *history.Plan) bool {
	return p != nil && (p.MoreSteps > 0 || slices.ContainsFunc(p.Steps, func(s history.PlannedStep) bool { return s.Kind == history.StepChild }))
}

// passesDown reports whether the point is looked for in children. A number means nothing there.
func (s *search) passesDown() bool {
	isNumber := s.guard.Pick == "" && history.Decision{Step: strings.TrimPrefix(s.guard.From, "#")}.HasNumber()
	return s.guard.From != "" && !isNumber
}

// chooses reports whether the request itself means a run.
func (s *search) chooses(ctx context.Context, in *api.Instance) (bool, error) {
	if in.Ref == s.line[0].Ref || !s.guard.WithParents || s.from.Job == nil {
		return in.Ref == s.line[0].Ref, nil
	}
	return s.from.Job.Matches(ctx, in)
}

// mayLeadToChosen reports whether the request may mean a child, or a run below it.
func (s *search) mayLeadToChosen(c history.WantedChild) bool {
	return s.guard.WithParents && (s.from.Job != nil || slices.ContainsFunc(s.line, func(in api.Instance) bool { return in.Ref.ID == c.ID }))
}

// pointIn returns how a run goes back; nil: it does not. passed is set if its parent has passed the point down.
func (s *search) pointIn(ctx context.Context, f api.Forecast, passed bool) (*history.ChildPoint, error) {
	p := &history.ChildPoint{Instance: f.Instance.Ref.ID, Execution: f.Instance.Execution}
	if i := slices.IndexFunc(s.line, func(in api.Instance) bool { return in.Ref == f.Instance.Ref }); i >= 0 {
		p.Execution = s.line[i].Execution // the checks for a repeated request rely on that reading, so a rewind since must void the plan
	}
	meant, err := s.chooses(ctx, &f.Instance)
	if err != nil {
		return nil, err
	}
	if meant {
		p.Own.Decisions = slices.DeleteFunc(s.guard.With().Decisions, func(d history.Decision) bool { return !d.HasNumber() })
	}
	if meant || passed {
		s.chosen = append(s.chosen, p.Instance)
	}
	own := (meant || passed) && hasPoint(f)
	plan := f.Rewind.Plan
	passes := func(c history.WantedChild) bool {
		comesFirst := s.guard.Pick == history.PickRelease && plan != nil && plan.From != nil && c.Task < *plan.From
		return (meant || passed) && s.passesDown() && (!own || comesFirst)
	}
	if own && s.from.Job != nil && s.guard.Pick == history.PickRelease && !s.guard.WithParents {
		if err := s.coverLater(ctx, f, passes); err != nil {
			return nil, err
		}
	}
	children := slices.DeleteFunc(f.Rewind.AllChildren, func(c history.WantedChild) bool {
		return builtin.IsBatch(c.Name) || !passes(c) && !s.mayLeadToChosen(c)
	})
	if p.Below, err = s.pointsIn(ctx, f.Instance.Ref.Hub, children, passes); err != nil || !own && len(p.Below) == 0 {
		return nil, err
	}
	switch {
	case !own:
		p.Own.From, p.Own.Pick = string(p.Below[0].Instance), history.PickChild
	case plan != nil && plan.From != nil && plan.Point == history.PointChosen: // a name may soon mean another step
		p.Own.From = strconv.Itoa(int(*plan.From))
	default:
		p.Own.From, p.Own.Pick = s.guard.From, s.guard.Pick
	}
	if len(p.Below) == 0 && !s.guard.WithParents && s.cached < maxEvents {
		f.Rewind.AllChildren = nil
		s.pointed[p.Instance], s.cached = f, s.cached+f.Instance.HistoryEvents
	}
	return p, nil
}

// coverLater lets a job leave the completed children after the point to a run, if its rewind decides about them. The
// release has often run those, too.
func (s *search) coverLater(ctx context.Context, f api.Forecast, passes func(history.WantedChild) bool) error {
	decided := make(map[string]bool)
	for _, d := range s.guard.Decisions {
		decided[d.Step] = true
	}
	for _, line := range cmp.Or(f.Rewind.Plan, &history.Plan{}).Steps {
		decided[line.Name] = decided[line.Name] || line.Reason == history.ReasonMessage
	}
	later := slices.DeleteFunc(slices.Clone(f.Rewind.AllChildren), func(c history.WantedChild) bool { return passes(c) || !c.MustExist || !decided[c.Name] })
	later, err := s.withDescendants(ctx, f.Instance.Ref.Hub, later)
	for _, c := range later {
		s.chosen = append(s.chosen, c.ID)
	}
	return err
}

// pointsIn is [search.pointIn] for the children of a run.
func (s *search) pointsIn(ctx context.Context, hub history.TaskHub, children []history.WantedChild, passes func(history.WantedChild) bool) (points []history.ChildPoint, _ error) {
	if s.searched += len(children); s.searched > maxSearched {
		return nil, nil
	}
	guard := s.guard
	if !guard.WithParents {
		guard = (&history.ChildPoint{Own: history.Guard{From: guard.From, Pick: guard.Pick}}).Guard(guard)
	}
	for some := range slices.Chunk(children, searchedAtOnce) {
		forecasts := make([]api.Forecast, len(some))
		var reads errgroup.Group
		for i, c := range some {
			reads.Go(func() (err error) {
				req := api.ForecastRequest{Instance: api.InstanceRef{Hub: hub, ID: c.ID}, Action: history.Rewind, Child: &c, Undone: s.choice, Guard: guard, Search: true}
				if forecasts[i], err = s.from.Forecast(ctx, req); isGone(err) {
					forecasts[i] = api.Forecast{}
				} else if err != nil {
					return fmt.Errorf("read its sub-orchestration %q: %w", c.ID, err)
				}
				return nil
			})
		}
		if err := reads.Wait(); err != nil {
			return nil, err
		}
		for i, c := range some {
			if forecasts[i].Instance.Ref.ID == "" {
				if passes(c) && c.MustExist {
					s.gone = append(s.gone, c)
				}
			} else if p, err := s.pointIn(ctx, forecasts[i], passes(c)); err != nil {
				return nil, err
			} else if p != nil {
				points, s.names[c.Name] = append(points, *p), true
			}
		}
	}
	return points, nil
}

// refuseGone objects to a child that is gone, and whose result is probably as wrong as those of the others with its name.
func (t *rewoundTree) refuseGone() {
	i := slices.IndexFunc(t.gone, func(c history.WantedChild) bool { return t.names[c.Name] && !t.guard.Has(history.KeepResult, c.Name) })
	if i < 0 {
		return
	}
	c := t.gone[i]
	if i := slices.IndexFunc(t.plan.Steps, func(s history.PlannedStep) bool { return s.Target == c.ID }); i >= 0 {
		t.plan.Steps[i].Choices = []history.Choice{history.KeepResult}
	}
	t.refuse(fmt.Sprintf("its sub-orchestration %q is gone, so it cannot go back like the others; if its old result may stay, add --keep-result %s",
		c.ID, shell.Join([]string{c.Name})), history.ObjectionDecision)
}

// refuseUnreached objects if the point lies only in children that keep their failures. A decision by name may be meant for
// other steps, and the operator would take the step for repaired. All children with a point must have been read.
func (t *rewoundTree) refuseUnreached() {
	below := t.out.Found.Below
	startsAnew := func(c history.WantedChild) bool { return hasPointIn(below, c.ID) }
	if t.out.Refusal != "" || t.out.Guard.Pick != history.PickChild || len(below) == 0 || t.reopened > 0 || slices.ContainsFunc(t.plan.childrenAnew(), startsAnew) {
		return
	}
	for below[0].Own.Pick == history.PickChild && len(below[0].Below) > 0 {
		below = below[0].Below
	}
	t.refuse(fmt.Sprintf("the step lies in its sub-orchestration %q, and would not run, because that one or one above it keeps its failure; "+
		"leave out that --keep-failure; to keep other failures, rewind that one with --with-parents, and give their numbers", below[0].Instance), history.ObjectionFrom)
}

// hasPointIn reports whether a run is among some points, or below them.
func hasPointIn(points []history.ChildPoint, id history.InstanceID) bool {
	return slices.ContainsFunc(points, func(p history.ChildPoint) bool { return p.Instance == id || hasPointIn(p.Below, id) })
}

// addReopened is [rewoundTree.addChild] for a child with a point.
func (t *rewoundTree) addReopened(ctx context.Context, req api.ForecastRequest) (err error) {
	p := req.Child.Point
	req.Guard, req.Found = p.Guard(t.guard), &api.RewindFindings{Execution: p.Execution, Below: p.Below}
	f, known := t.pointed[p.Instance]
	if !known || p.Followed && !allCompleted(f.Rewind.Plan) { // the search could not know of the steps above it
		f, err = t.from.Forecast(ctx, req)
	}
	if err != nil && !isGone(err) {
		return err
	}
	if err != nil || f.Instance.Execution != p.Execution {
		t.refuse(fmt.Sprintf("its sub-orchestration %q is gone, has continued as new or has gone back since its point was found", p.Instance), history.ObjectionFrom)
		return nil
	}
	if t.followed = t.followed || p.Followed; p.Own.Pick != history.PickChild {
		t.reopened++
	}
	return t.addFailedChild(ctx, req, f)
}

func allCompleted(p *history.Plan) bool {
	return p != nil && p.MoreSteps == 0 && !slices.ContainsFunc(p.Steps, func(s history.PlannedStep) bool { return s.Before != history.WasCompleted })
}

// isGone reports whether the error of a forecast says that no child has the ID.
func isGone(err error) bool { return errors.Is(err, api.ErrNotFound) || errors.Is(err, api.ErrExists) }
