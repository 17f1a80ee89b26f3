package jobs

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster/internal/manage/preview"
	"github.com/reprise-run/reprise/cluster/internal/manage/scheduled"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/actions"
)

// Hub is the task hub of all jobs. Clients cannot name it, because whoever starts an orchestration in it
// may change instances of every task hub.
const Hub history.TaskHub = "reprise.jobs"

// Job says what to do with which instances.
type Job struct {
	Hub    history.TaskHub
	Filter history.Filter
	Change history.Change
	// Matched is how many instances matched when the job was started.
	Matched int64
	// Caller is who started it; empty if that is not known.
	Caller string
}

// Progress says how far a job is.
type Progress struct {
	// Done counts the instances that were changed. Skipped ones did not match any more, or the change does
	// not fit their status. Failed ones could not be changed.
	Done, Skipped, Failed int64
	// Below counts the children that were purged with their parents.
	Below int64 `json:",omitempty"`
	// Failures are the first ones, for people.
	Failures []string `json:",omitempty"`
	// Plans are the shortened plans of the first refused rewinds.
	Plans map[history.InstanceID]*history.Plan `json:",omitempty"`
}

// maxFailures is how many failures a job describes.
const maxFailures = 10

func (p *Progress) add(q Progress) {
	p.Done += q.Done
	p.Skipped += q.Skipped
	p.Below += q.Below
	p.Failed += q.Failed
	p.Failures = append(p.Failures, q.Failures...)
	p.Failures = p.Failures[:min(len(p.Failures), maxFailures)]
	for _, id := range slices.Sorted(maps.Keys(q.Plans)) {
		if len(p.Plans) < maxFailures {
			p.addPlan(id, q.Plans[id])
		}
	}
}

func (p *Progress) addFailure(id history.InstanceID, err error) {
	if refused, ok := errors.AsType[*preview.RefusedError](err); ok {
		p.addPlan(id, &refused.Plan)
	}
	p.Failed++
	p.Failures = append(p.Failures, fmt.Sprintf("%s: %v", id, err))
}

// addPlan keeps the plans with the lowest IDs.
func (p *Progress) addPlan(id history.InstanceID, plan *history.Plan) {
	if p.Plans == nil {
		p.Plans = make(map[history.InstanceID]*history.Plan)
	}
	if p.Plans[id] = plan; len(p.Plans) > maxFailures {
		delete(p.Plans, slices.Sorted(maps.Keys(p.Plans))[maxFailures])
	}
}

// Cluster is what jobs need of a cluster. It is safe for concurrent use.
type Cluster interface {
	// Page returns IDs of instances that match the filter of a job, and where the next page begins; "" if
	// there is none.
	Page(ctx context.Context, j Job, after string, limit int) (ids []history.InstanceID, next string, err error)
	// Apply changes an instance, once for each identity. It returns [ErrSkipped] if the change does not
	// fit the instance as it is now, and an [ErrAgain] if the call must be repeated. For below, see [Progress].
	Apply(ctx context.Context, c history.Change, instance api.InstanceRef, identity api.RequestIdentity) (below int64, err error)
	// Matching returns those instances that match the filter of a job now.
	Matching(ctx context.Context, j Job, ids []history.InstanceID) ([]history.InstanceID, error)
}

// ErrSkipped: the instance is gone, or the change does not fit its status.
var ErrSkipped = errors.New("the change does not fit the instance any more")

// ErrAgain: it is not known whether the instance was changed.
var ErrAgain = errors.New("the outcome is unknown")

// Orchestration runs a job. Its custom status is the [Progress].
var Orchestration = reprise.NewOrchestrator[State, Progress]("reprise.job")

// State is a job with its progress so far.
type State struct {
	Job      Job
	Progress Progress
	After    string // where the next page begins
	// Held would have overlapped other runs of their schedules. Waited is the sum of the pauses since the last change.
	Held   []history.InstanceID `json:",omitempty"`
	Waited time.Duration        `json:",omitempty"`
}

// retried are the options of both activities. A partition can be without a leader for long.
var retried = reprise.Retry(1000, time.Second, reprise.MaxInterval(time.Minute))

// look lists a page of instances, and change changes them. What look has found is in the history. So if
// change runs again, it does so for the same instances, although they may not match any more.
var (
	look   = reprise.NewActivity[lookInput, found]("reprise.job-look", retried)
	change = reprise.NewActivity[changeInput, changed]("reprise.job-change", retried)
)

// Activities are the names of the activities of jobs. They must run when all nodes are full: perhaps the
// job ends what fills them.
func Activities() []string { return []string{look.Name(), change.Name()} }

type lookInput struct {
	Job   Job
	After string
	Held  []history.InstanceID `json:",omitempty"` // look at these instead of a page
}

type found struct {
	IDs  []history.InstanceID
	Next string
}

type changeInput struct {
	Hub    history.TaskHub
	Change storedChange
	IDs    []history.InstanceID
	Sent   time.Time // when the requests were first sent
	GiveUp bool      `json:",omitempty"` // an overlap is a failure
}

type changed struct {
	Progress Progress
	// Late are instances whose requests came too late. They need new ones.
	Late []history.InstanceID `json:",omitempty"`
	Held []history.InstanceID `json:",omitempty"` // see [State]
}

const (
	// pageSize is how many instances an activity changes. It changes them at the same time: under load
	// each commit takes long, and changes at the same time share commits and the search for children.
	pageSize = 100
	// A job for more than manyInstances adds up to extraPageSize to a page whose IDs have less than
	// shortPageBytes. A page takes several commits, whatever its size; its IDs stay in the history.
	manyInstances, extraPageSize, shortPageBytes = 1000, 700, 64 * pageSize
	// largeAtOnce is how many it changes at the same time if each change has a payload.
	largeAtOnce = 8
	// pagesPerExecution bounds the history of a job.
	pagesPerExecution = 100
	// The pause before held instances are tried again doubles up to longestPause. They fail after longestWait.
	longestPause, longestWait = time.Minute, 24 * time.Hour
	// A job tries heldAtOnce held instances after each pause. With maxHeld, it reads no further page.
	heldAtOnce, maxHeld = 8, 2000
)

// Registry returns a registry with the code of jobs.
func Registry(c Cluster) *reprise.Registry {
	r := reprise.NewRegistry()
	reprise.Bind(r, Orchestration, run)
	reprise.Bind(r, look, func(ctx context.Context, in lookInput) (found, error) { return lookAt(ctx, c, in) })
	reprise.Bind(r, change, func(ctx context.Context, in changeInput) (changed, error) { return changeAll(ctx, c, in) })
	return r
}

// run changes one page after the other.
func run(o *reprise.Orchestration, s State) (Progress, error) {
	for range pagesPerExecution {
		left, err := s.next(o)
		if err != nil {
			return s.Progress, err
		}
		for len(left) > 0 {
			done, err := change.Call(o, changeInput{s.Job.Hub, storeChange(s.Job.Change), left, o.Now(), s.Waited >= longestWait})
			if err != nil {
				return s.Progress, err
			}
			s.Progress.add(done.Progress)
			left, s.Held = done.Late, append(s.Held, done.Held...)
			if done.Progress.Done > 0 {
				s.Waited = 0
			}
		}
		if err := o.SetCustomStatus(s.Progress); err != nil {
			return s.Progress, err
		}
		if s.After == "" && len(s.Held) == 0 {
			return s.Progress, nil
		}
	}
	return s.Progress, Orchestration.ContinueAsNew(o, s)
}

// next takes the instances to change. Held ones come after the last page, or when there are too many.
func (s *State) next(o *reprise.Orchestration) ([]history.InstanceID, error) {
	if len(s.Held) == 0 {
		s.Waited = 0
	} else if s.After == "" || len(s.Held) >= maxHeld {
		return s.nextHeld(o)
	}
	page, err := look.Call(o, lookInput{Job: s.Job, After: s.After})
	s.After = page.Next
	return page.IDs, err
}

// nextHeld takes held instances after a pause. They must match again: somebody may have repaired them meanwhile.
func (s *State) nextHeld(o *reprise.Orchestration) ([]history.InstanceID, error) {
	pause, n := min(time.Second+s.Waited, longestPause), min(len(s.Held), heldAtOnce)
	if s.Waited += pause; s.Waited >= longestWait {
		n = len(s.Held)
	}
	if err := o.Sleep(pause); err != nil {
		return nil, err
	}
	still, err := look.Call(o, lookInput{Job: s.Job, Held: s.Held[:n]})
	if err != nil {
		return nil, err
	}
	s.Held = s.Held[n:]
	s.Progress.Skipped += int64(n - len(still.IDs))
	return still.IDs, nil
}

func lookAt(ctx context.Context, c Cluster, in lookInput) (page found, err error) {
	if err := checkHub(ctx); err != nil {
		return page, err
	}
	if len(in.Held) > 0 {
		page.IDs, err = c.Matching(ctx, in.Job, in.Held)
		return page, err
	}
	if page.IDs, page.Next, err = c.Page(ctx, in.Job, in.After, pageSize); err != nil {
		return page, fmt.Errorf("list the next instances: %w", err)
	}
	bytes := 0
	for _, id := range page.IDs {
		bytes += len(id)
	}
	urgent := in.Job.Change.Action != history.Purge // a large page delays all other work
	if page.Next == "" || !urgent || in.Job.Matched <= manyInstances || bytes >= shortPageBytes || actions.Of(in.Job.Change.Action).Payloads {
		return page, nil
	}
	more, next, err := c.Page(ctx, in.Job, page.Next, extraPageSize)
	if err != nil {
		return page, fmt.Errorf("list more instances: %w", err)
	}
	return found{append(page.IDs, more...), next}, nil
}

// checkHub refuses to work for an orchestration that a client has started.
func checkHub(ctx context.Context) error {
	if reprise.Attempt(ctx).TaskHub != Hub {
		return reprise.NonRetryable(fmt.Errorf("jobs run only in the task hub %q", Hub))
	}
	return nil
}

// changeAll changes instances. If the activity runs again, none is changed twice. Even the first attempt may have run
// before, under a leader that has failed.
func changeAll(ctx context.Context, c Cluster, in changeInput) (out changed, err error) {
	if err := checkHub(ctx); err != nil {
		return out, err
	}
	attempt := reprise.Attempt(ctx)
	var mu sync.Mutex // protects out and unclear
	var unclear error
	apply := func(id history.InstanceID) {
		// The answer to a purge is remembered without its instance. So each instance has a request of its
		// own, and its ID does not contain that of the instance. It is the same in all attempts.
		request := history.ChildExecution(attempt.Execution+"/"+history.ExecutionID(id), attempt.TaskID)
		below, err := c.Apply(ctx, in.Change.change(), api.InstanceRef{Hub: in.Hub, ID: id}, api.RequestIdentity{ID: string(request), Sent: in.Sent})
		mu.Lock()
		defer mu.Unlock()
		out.Progress.Below += below
		switch {
		case err == nil:
			out.Progress.Done++
		case errors.Is(err, ErrSkipped):
			out.Progress.Skipped++
		case errors.Is(err, api.ErrRequestExpired) && actions.Of(in.Change.Action).Repeatable:
			out.Late = append(out.Late, id)
		case errors.Is(err, ErrAgain) || ctx.Err() != nil:
			unclear = fmt.Errorf("%s %q: %w", in.Change.Action, id, err)
		case errors.As(err, new(*scheduled.OverlapError)) && !in.GiveUp:
			out.Held = append(out.Held, id)
		default:
			out.Progress.addFailure(id, err)
		}
	}
	var all sync.WaitGroup
	each := 1
	if actions.Of(in.Change.Action).Payloads {
		each = max((len(in.IDs)+largeAtOnce-1)/largeAtOnce, 1)
	}
	for share := range slices.Chunk(in.IDs, each) {
		all.Go(func() {
			for _, id := range share {
				apply(id)
			}
		})
	}
	all.Wait()
	slices.SortFunc(out.Progress.Failures, strings.Compare)
	slices.Sort(out.Late)
	slices.Sort(out.Held)
	return out, unclear
}
