package httpapi

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/eventjson"
)

// view says how a caller wants to see an instance.
type view struct{ input, history, results, failureIsError, batches bool }

func (q *query) view() view {
	return view{
		input: q.flag("showInput", true), history: q.flag("showHistory", false), results: q.flag("showHistoryOutput", false),
		failureIsError: q.flag("returnInternalServerErrorOnFailure", false),
	}
}

// instanceStatus is the JSON form of an instance.
type instanceStatus struct {
	Name          string                `json:"name"`
	ID            history.InstanceID    `json:"instanceId"`
	Status        string                `json:"runtimeStatus"`
	Input         any                   `json:"input"`
	CustomStatus  any                   `json:"customStatus"`
	Output        any                   `json:"output"`
	Created       string                `json:"createdTime"`
	Updated       string                `json:"lastUpdatedTime"`
	History       []*event              `json:"historyEvents,omitzero"`
	Untaken       []history.Untaken     `json:"untaken,omitempty"`
	ToCheck       []history.StepToCheck `json:"toCheck,omitempty"`
	Batches       []history.BatchStatus `json:"batches,omitempty"`      // not in lists
	BatchesError  string                `json:"batchesError,omitempty"` // why they could not be read
	ForkOf        history.InstanceID    `json:"forkOf,omitempty"`
	Release       string                `json:"release,omitempty"`
	OtherReleases []string              `json:"otherReleases,omitempty"`
	Tags          map[string]string     `json:"tags,omitempty"` // only in a search
}

func statusOf(in api.Instance, showInput bool) instanceStatus {
	s := instanceStatus{
		Name: in.Name, ID: in.Ref.ID, Status: in.Status.String(), CustomStatus: eventjson.Payload(in.CustomStatus), Output: eventjson.Payload(in.Output),
		Created: in.Created.UTC().Format(time.RFC3339), Updated: in.Updated.UTC().Format(time.RFC3339), Untaken: in.Untaken, ToCheck: in.ToCheck,
		Release: in.Release, OtherReleases: in.OtherReleases, ForkOf: in.ForkOf,
	}
	if showInput {
		s.Input = eventjson.Payload(in.Input)
	}
	if in.Failure != nil {
		s.Output = in.Failure.Message
	}
	return s
}

// statusTries is how often a request reads an instance whose history is replaced meanwhile.
const statusTries = 5

func (h *Handler) status(ctx context.Context, c *call) (answer, error) {
	v := c.query.view()
	if c.query.err != nil {
		return answer{}, c.query.err
	}
	v.batches = true // not in the answer to a start, which must be quick
	for range statusTries {
		in, err := h.node.Runs().Status(ctx, api.StatusRequest{Instance: c.ref, Payloads: true})
		if err != nil {
			return answer{}, err
		}
		if a, err := h.show(ctx, c, in, v); !errors.Is(err, api.ErrNotFound) && !errors.Is(err, api.ErrReplaced) {
			return a, err
		}
	}
	return answer{}, fmt.Errorf("%w: the instance continues as new faster than its history can be read", cluster.ErrUnavailable)
}

// show answers with the status of an instance.
func (h *Handler) show(ctx context.Context, c *call, in api.Instance, v view) (_ answer, err error) {
	s := statusOf(in, v.input)
	if v.batches {
		if s.Batches, err = h.node.Runs().BatchesInStatus(ctx, in); err != nil {
			s.BatchesError = err.Error()
		}
	}
	if v.history {
		if s.History, err = h.history(ctx, in, v); err != nil {
			return answer{}, err
		}
	}
	a := found(s)
	switch {
	case !in.Status.Ended():
		again := strings.TrimSuffix(c.instanceURL()+"?"+c.request.URL.RawQuery, "?")
		a.status, a.headers = http.StatusAccepted, map[string]string{"Location": again, "Retry-After": "5"}
	case in.Status == history.Failed && v.failureIsError:
		a.status = http.StatusInternalServerError
	}
	return a, nil
}

func (h *Handler) listInstances(ctx context.Context, c *call) (answer, error) {
	// Durable Functions does not know these. So this list shows at least what a purge with the same parameters deletes.
	c.query.values.Del("where")
	c.query.values.Del("release")
	return h.listPage(ctx, c, false)
}

// search is the list for filters that Durable Functions lacks. It refuses unknown parameters.
func (h *Handler) search(ctx context.Context, c *call) (answer, error) {
	c.query.only("where", "release", "createdTimeFrom", "createdTimeTo", "runtimeStatus", "instanceIdPrefix", "showInput", "top", "taskHub", "connection", "code")
	return h.listPage(ctx, c, true)
}

func (h *Handler) listPage(ctx context.Context, c *call, showTags bool) (answer, error) {
	q := cluster.InstancesQuery{Hub: c.ref.Hub, Filter: c.query.filter(), Payloads: true, Limit: c.query.count("top"), Cursor: c.continuation()}.ForUser()
	showInput := c.query.flag("showInput", true)
	if c.query.err != nil {
		return answer{}, c.query.err
	}
	all := []instanceStatus{}
	if i := slices.Index(q.Filter.Status, history.ContinuedAsNew); i >= 0 { // no instance rests in this status
		if q.Filter.Status = slices.Delete(q.Filter.Status, i, i+1); len(q.Filter.Status) == 0 {
			return page(all, ""), nil
		}
	}
	list, err := h.node.Runs().Instances(ctx, q)
	if err == nil && list.Incomplete { // the answer has no place to say so
		err = fmt.Errorf("%w: it still lists the orchestrations of an older release; try again in some minutes", cluster.ErrUnavailable)
	}
	if err != nil {
		return answer{}, fmt.Errorf("list instances: %w", err)
	}
	for _, in := range list.Instances {
		s := statusOf(*in, showInput)
		if showTags {
			s.Tags = in.Tags
		}
		all = append(all, s)
	}
	return page(all, list.Cursor), nil
}
