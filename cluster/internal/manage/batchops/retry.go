package batchops

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster/internal/manage/family"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/batches"
	"github.com/reprise-run/reprise/internal/builtin"
	"github.com/reprise-run/reprise/internal/chans"
	"github.com/reprise-run/reprise/internal/shell"
)

// Retrier runs failed items again. Its functions are the requests of an operator.
type Retrier struct {
	Reader
	Forecast      func(context.Context, api.ForecastRequest) (api.Forecast, error)
	PreviewRewind func(context.Context, api.InstanceRef, history.Change) (history.Preview, error)
	Rewind        func(context.Context, api.RewindRequest) error
	Raise         func(context.Context, api.RaiseRequest) error
	RetryNow      func(context.Context, api.RetryNowRequest) error
}

// errRefused says that nothing was retried.
var errRefused = api.Errorf(api.CodeRefused, "the retry is refused")

const nothingFailed = "No item has failed, so nothing runs again."

// step is what a retry does for one batch.
type step struct {
	batch
	// rewind is the run that goes back; zero if the batch still runs.
	rewind api.InstanceRef
	// raise is set if the batch still runs, and has failed items. wake are activities that wait for their next attempt.
	raise bool
	wake  []api.PendingActivity
	// later counts the failed items in open parts, which a batch cannot retry yet. Failed leaves them out.
	later int64
}

// plan is a retry before it is carried out.
type plan struct {
	steps   []step
	notes   []string // about batches that it leaves alone
	nested  nested
	refusal string
}

// Preview says what [Retrier.Retry] would do.
func (r Retrier) Preview(ctx context.Context, in api.Instance, undone history.Undone) (history.Preview, error) {
	p, err := r.plan(ctx, in, undone)
	if err != nil || p.refusal != "" {
		return history.Preview{Refusal: p.refusal}, err
	}
	return history.Preview{Consequences: p.sentences(undone)}, nil
}

// Retry runs the failed items in the batches of a run again. If the plan refuses that for one batch, it changes none.
func (r Retrier) Retry(ctx context.Context, in api.Instance, undone history.Undone, who api.RequestIdentity) (api.BatchRetry, error) {
	done := api.BatchRetry{ID: in.Ref.ID, Time: r.Clock().UTC()}
	p, err := r.plan(ctx, in, undone)
	if err != nil {
		return done, err
	}
	if p.refusal != "" {
		return done, fmt.Errorf("%w: %s", errRefused, p.refusal)
	}
	rewound := make(map[api.InstanceRef]bool)
	for i := range p.steps {
		s := &p.steps[i]
		if s.rewind.ID == "" {
			if err = r.prod(ctx, s, who); errors.Is(err, api.ErrEnded) { // it has ended since the plan, and needs another one
				*s, err = r.stepAfterEnd(ctx, s.run.Ref)
			}
		}
		if err == nil && s.rewind.ID != "" && !rewound[s.rewind] {
			rewound[s.rewind] = true
			err = r.Rewind(ctx, api.RewindRequest{Instance: s.rewind, Reason: "retry the failed items of a batch", Undone: undone, Identity: identityFor(who, s.rewind, 0)})
		}
		if err != nil {
			return done, fmt.Errorf("retry the batch %q: %w", s.ID, err)
		}
		done.Batches = append(done.Batches, api.RetriedBatch{ID: s.ID, Execution: s.Execution, Rewound: s.rewind.ID, Failed: s.Failed, Woken: int64(len(s.wake))})
	}
	done.Sentences, done.RetryNext = p.sentences(undone), p.nested.ids
	return done, nil
}

// identityFor returns that of one request of a retry. It is the same if the retry is sent again.
func identityFor(who api.RequestIdentity, to api.InstanceRef, task int32) api.RequestIdentity {
	who.ID = string(history.ChildExecution(history.ExecutionID(who.ID+"/"+string(to.ID)), task))
	return who
}

func (r Retrier) stepAfterEnd(ctx context.Context, ref api.InstanceRef) (step, error) {
	b, err := r.read(ctx, ref)
	if err != nil {
		return step{batch: b}, err
	}
	return r.stepFor(ctx, b)
}

// prod retries the items of a batch that still runs. It leaves in s.wake those whose wait it has ended.
func (r Retrier) prod(ctx context.Context, s *step, who api.RequestIdentity) error {
	if s.raise {
		if err := r.Raise(ctx, api.RaiseRequest{Instance: s.run.Ref, Name: batches.RetryEvent, Identity: identityFor(who, s.run.Ref, history.NoID), RefuseEnded: true}); err != nil {
			return err
		}
	}
	var woken []api.PendingActivity
	for _, a := range s.wake {
		switch err := r.RetryNow(ctx, api.RetryNowRequest{Activity: a, Identity: identityFor(who, a.Instance, a.TaskID)}); {
		case err == nil:
			woken = append(woken, a)
		case family.UnlessGone(err) != nil && !errors.Is(err, api.ErrStale): // stale: its attempt has begun by itself
			return err
		}
	}
	s.wake = woken
	return nil
}

func (r Retrier) plan(ctx context.Context, in api.Instance, undone history.Undone) (p plan, _ error) {
	if err := undone.Validate(); err != nil {
		return p, fmt.Errorf(`%w: %w; append "+repeats", also to the empty text, to run the items that may act twice`, api.ErrInvalid, err)
	}
	found, err := r.find(ctx, in)
	if err != nil {
		return p, err
	}
	hasBatch := len(found) > 0
	all, err := r.readAll(ctx, slices.DeleteFunc(found, isCompleted))
	if err != nil {
		return p, err
	}
	for _, b := range all {
		if wasStopped(b.Status) {
			note, err := r.stoppedNote(ctx, b)
			if err != nil {
				return p, err
			}
			p.notes = append(p.notes, note)
			continue
		}
		s, err := r.stepFor(ctx, b)
		if err != nil {
			return p, err
		}
		gone, err := r.countGone(ctx, b)
		if family.UnlessGone(err) != nil {
			return p, err
		}
		if s.Failed = max(s.Failed-gone, 0); gone > 0 {
			p.notes = append(p.notes, fmt.Sprintf("The batch %q cannot run %s again, because the parts that had them were deleted.", b.Title(), amount(gone, "failed item", "failed items")))
			if s.Failed == 0 && b.Status == history.Failed && b.AllListed && b.Ended() == b.Listed { // nothing else is left to do
				continue
			}
		}
		if s.rewind.ID != "" {
			rewind, err := r.PreviewRewind(ctx, s.rewind, history.Change{Action: history.Rewind, Undone: undone})
			if err != nil {
				return p, err
			}
			if rewind.Refusal != "" {
				command := shell.Join([]string{"reprise", "rewind", string(s.rewind.ID)})
				return plan{refusal: fmt.Sprintf("%q must be rewound, and that needs your decision. %s Give it to \"%s\", which also runs the failed items again; --dry-run lists all choices.",
					s.rewind.ID, rewind.Refusal, command)}, nil
			}
		}
		if s.rewind.ID != "" || s.raise || s.Retrying+s.later > 0 || len(s.wake) > 0 {
			p.steps = append(p.steps, s)
		}
	}
	if p.nested, err = r.nestedBelow(ctx, in, p.steps); err != nil {
		return p, err
	}
	if p.notes = append(p.notes, p.nested.sentences()...); !hasBatch && len(p.notes) == 0 {
		return p, noBatch(in.Ref.ID)
	}
	if len(p.steps) == 0 && len(p.notes) > 0 {
		p.refusal = strings.Join(p.notes, " ")
	}
	return p, nil
}

func (r Retrier) stepFor(ctx context.Context, b batch) (s step, err error) {
	s.batch = b
	top, err := r.failedAbove(ctx, b.run)
	switch {
	case err != nil:
		return s, err
	case top.Ref != b.run.Ref || b.Status == history.Failed:
		s.rewind, s.Failed = top.Ref, s.Failed+s.SetAside
		return s, nil
	case b.Status.Ended():
		return s, nil
	}
	wake := func(of api.InstanceRef, causes []history.Cause) {
		for _, c := range causes {
			if mayWake(c) {
				s.wake = append(s.wake, api.PendingActivity{Instance: of, TaskID: *c.Task})
			}
		}
	}
	wake(b.run.Ref, b.run.Causes) // the activity that lists the items
	for _, part := range b.parts {
		for _, item := range part.items {
			wake(item.owner, item.failing)
		}
		failed, err := r.itemsOf(ctx, part.Ref, false)
		if s.later += int64(len(failed)); family.UnlessGone(err) != nil {
			return s, fmt.Errorf("read the part %q: %w", part.Ref.ID, err)
		}
	}
	s.raise, err = r.hasFailedPart(ctx, b.run.Ref, time.Time{})
	s.raise, s.Failed = s.raise || b.Stopped && b.Failed == 0, max(s.Failed+s.SetAside-s.later, 0) // without a failed item, the listing has stopped it
	return s, err
}

// hasFailedPart reports whether a part has failed or was stopped before a time; zero: ever.
func (r Reader) hasFailedPart(ctx context.Context, batch api.InstanceRef, before time.Time) (bool, error) {
	filter := history.Filter{Parent: batch.ID, Name: builtin.AllParts, Status: []history.Status{history.Failed, history.Canceled, history.Terminated}, Completed: history.Period{To: before}}
	for cursor := ""; ; {
		page, err := r.Trees.List(ctx, batch.Hub, filter, cursor)
		if cursor = page.Cursor; err != nil || len(page.Instances) > 0 || cursor == "" {
			return len(page.Instances) > 0, err
		}
	}
}

// failedAbove returns the highest run that has failed because of a batch, or else the batch.
func (r Retrier) failedAbove(ctx context.Context, in api.Instance) (api.Instance, error) {
	for range history.MaxDepth {
		if in.Parent == nil || in.Parent.Instance.IsEntity() || builtin.IsPart(in.Parent.Name) {
			break
		}
		parent, err := r.settledParent(ctx, in)
		if err != nil || parent.Status != history.Failed {
			return in, family.UnlessGone(err)
		}
		f, err := r.Forecast(ctx, api.ForecastRequest{Instance: parent.Ref, Action: history.Rewind, Guard: &history.Guard{}})
		if err != nil || !failedFor(f.Rewind, in.Ref.ID) {
			return in, family.UnlessGone(err)
		}
		in = parent
	}
	return in, nil
}

// settleTime is how long a retry waits for a parent to react to the failure of its child.
const settleTime = 3 * time.Second

func (r Retrier) settledParent(ctx context.Context, child api.Instance) (api.Instance, error) {
	reacts := func(c history.Cause) bool {
		return c.Kind == history.WaitsForTurn || c.Kind == history.WaitsForChild && c.Target == string(child.Ref.ID)
	}
	for began := time.Now(); ; {
		in, err := r.Trees.Status(ctx, api.StatusRequest{Instance: api.InstanceRef{Hub: child.Ref.Hub, ID: child.Parent.Instance}})
		if err != nil || child.Status != history.Failed || !slices.ContainsFunc(in.Causes, reacts) || time.Since(began) > settleTime || !chans.Sleep(ctx, pollEvery) {
			return in, err
		}
	}
}

// failedFor reports whether a plain rewind of a run would ask for a child again, and goes back for no other failure than
// that of this child or of a batch.
func failedFor(f history.RewindForecast, child history.InstanceID) bool {
	if f.Plan == nil || !slices.ContainsFunc(f.Children, func(c history.WantedChild) bool { return c.ID == child }) {
		return false
	}
	return f.Plan.From == nil || !slices.ContainsFunc(f.Plan.Steps, func(s history.PlannedStep) bool {
		return s.Number == *f.Plan.From && s.Target != child && !builtin.IsBatch(s.Name)
	})
}

// sentences fit both before and after the retry.
func (p plan) sentences(undone history.Undone) (all []string) {
	say := func(format string, args ...any) { all = append(all, fmt.Sprintf(format, args...)) }
	once := func(text string) {
		if !slices.Contains(all, text) {
			all = append(all, text)
		}
	}
	rewinds, raises := false, false
	for _, s := range p.steps {
		switch {
		case s.Failed > 0 && !s.raise && s.rewind.ID != "" && undone.Choice() == history.RedoUndone:
			say("The batch %q runs %s again. Steps that were undone get new idempotency keys. Items that are done do not run again.", s.Title(), amount(s.Failed, "failed item", "failed items"))
		case s.Failed > 0 && (s.raise || s.rewind.ID != ""):
			say("The batch %q runs %s again, with the same idempotency keys. Items that are done do not run again.", s.Title(), amount(s.Failed, "failed item", "failed items"))
		case s.raise:
			say("The batch %q runs again what has failed.", s.Title())
		}
		if s.Status == history.Failed && (!s.AllListed || s.Ended() < s.Listed) {
			say("The batch %q goes on with the rest of its list.", s.Title())
		}
		switch {
		case s.rewind == s.run.Ref:
			once("Only the batch is rewound. The run that has started it does not get the new counts.")
		case s.rewind.ID != "":
			say("%q has failed because of the batch. It is rewound, and goes on when the batch has ended.", s.rewind.ID)
		case len(s.wake) > 0:
			say("In the batch %q, the wait for the next attempt ends for %s.", s.Title(), amount(int64(len(s.wake)), "activity", "activities"))
		case s.Retrying > 0:
			say("The batch %q is retrying %s already.", s.Title(), amount(s.Retrying, "item", "items"))
		}
		if s.later > 0 {
			say("Not yet retried: %s in a part that still runs other items. Repeat the retry when those have ended.", amount(s.later, "failed item", "failed items"))
		}
		if s.Status == history.Suspended {
			say("The batch %q is suspended, so nothing runs until it is resumed.", s.Title())
		}
		rewinds, raises = rewinds || s.rewind.ID != "" && s.Failed > 0, raises || s.raise
	}
	switch {
	case len(all) == 0:
		say(nothingFailed)
	case raises && undone != "":
		say("A batch that still runs takes no choice for repeats or undone steps. Retry again when it has ended.")
	case rewinds && undone.AllowsRepeats():
		say("Repeats are allowed, so an item that has had its effect may have it again.")
	case rewinds || raises:
		say("An item stays failed if it may act twice, or if a saga has undone its steps, unless you allow that.")
	}
	return append(all, p.notes...)
}

func amount(n int64, one, many string) string {
	if n == 1 {
		return "1 " + one
	}
	return fmt.Sprintf("%d %s", n, many)
}
