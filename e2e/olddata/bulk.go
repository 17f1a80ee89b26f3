package olddata

import (
	"context"
	"fmt"
	"io"
	"path"
	"strings"

	"github.com/reprise-run/reprise"
)

// The contracts that archives have from release 0.7 on.
var (
	Lanes = reprise.NewQueue("lanes", reprise.PerKey(1), reprise.FreeWhileWaiting())
	// Ranked adds 1 to the account of its key, and returns the balance. So that shows the order of the runs.
	Ranked = reprise.NewOrchestrator[Ticket, string]("ranked").
		InQueue(Lanes, func(t Ticket) reprise.Place { return reprise.Place{Key: t.Key, Priority: t.Priority} })
	// Import runs a batch of the steps in its input, one at a time. One of them may fail.
	Import = reprise.NewOrchestrator[string, string]("import")
	// Task runs the step at the end of its input, such as "flushed-job/pack". It notes its key in [Shop].Keys.
	Task = reprise.NewActivity[string, string]("task")
	// Filed waits for [Approval]. It then returns the content of the blob that its input contains the name of.
	Filed = reprise.NewOrchestrator[reprise.Blob, string]("filed")
	// Offered sends a run of [Discounted] an offer.
	Offered = reprise.NewEvent[Offer]("offered")
	// Discounted reads an [Offer] from a "result" or a "message", waits for [Approval], and returns the offer.
	Discounted = reprise.NewOrchestrator[string, string]("discounted")
	// Trip is a saga that undoes its child, a [Booking], if that fails. It then returns the [Approval].
	Trip = reprise.NewOrchestrator[string, string]("trip")

	listTasks = reprise.NewActivity[[]string, reprise.Page[string, []string]]("list-tasks")
	readFile  = reprise.NewActivity[reprise.Blob, string]("read-file")
	getOffer  = reprise.NewActivity[string, Offer]("get-offer")
)

// Ticket is the input of [Ranked]. Its kind is [Plain], [Event] or [Activity].
type Ticket struct {
	Key      string
	Priority int
	Kind     Kind
}

// Offer has a field that [WithoutCoupons] lacks.
type Offer struct{ Item, Coupon string }

// BriefHub is a task hub that keeps a completed run for a second.
const BriefHub = "brief"

// Scan is the content of a blob with two pieces.
var Scan = strings.Repeat("page ", 60<<10)

func (s *Shop) bindBulk(r *reprise.Registry) {
	reprise.Bind(r, Ranked, ranked)
	reprise.Bind(r, Import, runImport)
	reprise.Bind(r, listTasks, func(_ context.Context, tasks []string) (page reprise.Page[string, []string], _ error) {
		if page.Items = tasks; len(tasks) > 2 {
			page.Items, page.Next = tasks[:2], tasks[2:]
		}
		return page, nil
	})
	reprise.Bind(r, Task, func(ctx context.Context, task string) (string, error) {
		s.Keys.Store(task, reprise.Attempt(ctx).Key)
		return s.step(ctx, path.Base(task))
	})
	reprise.Bind(r, Trip, trip)
	reprise.Bind(r, Filed, filed)
	reprise.Bind(r, readFile, func(ctx context.Context, b reprise.Blob) (string, error) {
		file, err := b.Open(ctx)
		if err != nil {
			return "", err
		}
		defer file.Close()
		content, err := io.ReadAll(file)
		return string(content), err
	})
	reprise.Bind(r, Discounted, discounted[Offer])
	reprise.Bind(r, getOffer, func(context.Context, string) (Offer, error) { return Offer{"lamp", "result:" + s.Name}, nil })
}

// WithoutCoupons returns code that would drop a field which the runs of [Discounted] have read.
func WithoutCoupons() *reprise.Registry {
	r := reprise.NewRegistry()
	reprise.Bind(r, Discounted, discounted[struct{ Item string }])
	return r
}

func ranked(o *reprise.Orchestration, t Ticket) (string, error) {
	if _, err := orderMiddle(o, Input{Kind: t.Kind}); err != nil {
		return "", err
	}
	balance, err := Add.Call(o, Account.Key(t.Key+"-ranked"), 1)
	return fmt.Sprint("place:", balance), err
}

func runImport(o *reprise.Orchestration, steps string) (string, error) {
	var tasks []string
	for i, name := range strings.Fields(steps) {
		tasks = append(tasks, fmt.Sprintf("%s/%d/%s", o.InstanceID(), i, name))
	}
	report, err := reprise.Batch(o, listTasks, Task, reprise.Limit(1), reprise.From(tasks), reprise.Tolerate(1))
	return fmt.Sprintf("done:%d failed:%d", report.Done, report.Failed), err
}

func trip(o *reprise.Orchestration, steps string) (_ string, err error) {
	var saga reprise.Saga
	defer saga.Compensate(o, &err)
	booked := reprise.Step(o, &saga, Booking.With(reprise.ChildID(o.InstanceID()+"-child")), undoStep, steps)
	if _, err := booked.Await(o); err != nil {
		if err := saga.Undo(o, booked); err != nil {
			return "", err
		}
	}
	return Approval.Await(o)
}

func filed(o *reprise.Orchestration, folder reprise.Blob) (string, error) {
	if _, err := Approval.Await(o); err != nil {
		return "", err
	}
	name, err := readFile.Call(o, folder)
	if err != nil {
		return "", err
	}
	return readFile.Call(o, reprise.Blob(name))
}

func discounted[T any](o *reprise.Orchestration, from string) (_ string, err error) {
	var offer T
	if from == "message" {
		offer, err = reprise.NewEvent[T](Offered.Name()).Await(o)
	} else {
		offer, err = reprise.NewActivity[string, T](getOffer.Name()).Call(o, "")
	}
	if err != nil {
		return "", err
	}
	_, err = Approval.Await(o)
	return fmt.Sprint(offer), err
}
