package httpapi

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/cluster/internal/intake"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/eventjson"
	"github.com/reprise-run/reprise/internal/parse"
)

// startOnce is the route of a start that uses the existing run of its orchestrator.
const startOnce = "/startOnce/{functionName}/{instanceId}"

func (h *Handler) start(ctx context.Context, c *call) (answer, error) {
	timeout, v := c.query.timeout(), c.query.view()
	input, err := c.jsonBody()
	if err = cmp.Or(c.query.err, err); err != nil {
		return answer{}, err
	}
	req, err := h.startRequest(ctx, c, input)
	if err != nil {
		return answer{}, err
	}
	started, err := h.node.Runs().StartInstance(ctx, req)
	if err != nil {
		return answer{}, err
	}
	return h.started(c, api.Run(started.Execution), timeout, v)
}

// startRequest returns the start that the URL of a call describes.
func (h *Handler) startRequest(ctx context.Context, c *call, input history.Payload) (req api.StartRequest, err error) {
	queue, reuse := c.query.queue(), c.query.replaced("replaceExisting")
	once := strings.HasPrefix(c.route.pattern, startOnce)
	if once {
		reuse.KeepOthers()
	}
	if c.query.err != nil {
		return req, c.query.err
	}
	work := history.Work{Hub: c.ref.Hub, Kind: history.OrchestratorWork, Name: c.path["functionName"], Version: c.query.text("version")}
	if work.Name, err = h.code.resolve(ctx, work); err != nil {
		return req, err
	}
	random := c.ref.ID == ""
	c.setID(cmp.Or(c.ref.ID, history.InstanceID(api.NewID())))
	return api.StartRequest{
		Instance: c.ref, Execution: history.ExecutionID(api.NewID()), Name: work.Name, Version: work.Version, Input: input,
		Trace: c.trace(), Queue: queue, Reuse: reuse, SameOrchestrator: once, RandomID: random,
	}, nil
}

func (h *Handler) restart(ctx context.Context, c *call) (answer, error) {
	timeout, v := c.query.timeout(), c.query.view()
	who, err := intake.Identity(c.request.Header.Get(api.RequestIDKey), c.request.Header.Get(api.RequestTimeKey))
	req := cluster.AnewRequest{Instance: c.ref, As: c.ref.ID, Execution: history.ExecutionID(api.NewID()), Identity: who}
	if c.query.flag("allowRepeats", false) {
		req.Undone = req.Undone.AllowRepeats()
	}
	if c.query.flag("restartWithNewInstanceId", true) {
		req.As = req.GeneratedID()
	}
	if err := cmp.Or(c.query.err, err); err != nil {
		return answer{}, err
	}
	started, err := h.node.Repairs().Restart(ctx, req)
	if errors.Is(err, api.ErrNotRestarted) {
		err = badRequest{fmt.Errorf("%w; over HTTP, that is allowRepeats=true", err)}
	}
	if errors.Is(err, api.ErrNotFound) { // Durable Functions answers 400 here
		err = invalid("there is no such instance to restart")
	}
	if err != nil {
		return answer{}, err
	}
	c.setID(req.As)
	return h.started(c, api.Run(started.Execution), timeout, v)
}

// timeout returns how long a start waits for the end of the instance.
func (q *query) timeout() time.Duration {
	q.seconds("pollingInterval") // only checked: the leader reports the end
	return q.seconds("timeout")
}

// queue returns where a start needs a place, or nil.
func (q *query) queue() *history.QueueEntry {
	name, key := q.text("queue"), q.text("queueKey")
	for given := range q.values {
		if misspellsQueue(given, name != "") { // the run would escape its limit
			q.err = cmp.Or(q.err, invalid("a parameter of the queue is misspelt; want queue, queueKey and priority"))
		}
	}
	switch {
	case name != "":
		return &history.QueueEntry{Queue: name, Key: key, Priority: q.priority()}
	case len(q.list("queue")) > 0: // perhaps from a variable that is not set; the run would have no limit
		q.refuse("queue", "the name of a queue")
	case len(q.list("queueKey")) > 0:
		q.err = cmp.Or(q.err, invalid("queueKey needs queue"))
	case len(q.list("priority")) > 0:
		q.err = cmp.Or(q.err, invalid("priority needs queue"))
	}
	return nil
}

func (q *query) priority() int {
	n, err := parse.Int[int32](cmp.Or(q.text("priority"), "0"))
	if err != nil || history.ValidateQueuePriority(int(n)) != nil {
		q.refuse("priority", fmt.Sprintf("a whole number from %d to %d", history.MinQueuePriority, history.MaxQueuePriority))
	}
	return int(n)
}

// misspellsQueue reports whether a parameter, in lower case, was meant to be queue or queueKey. A start ignores
// other unknown parameters, so without a queue only the spellings of the flags and tags count.
func misspellsQueue(given string, hasQueue bool) bool {
	if given == "queue" || given == "queuekey" {
		return false
	}
	bare := strings.TrimPrefix(noSeparators.Replace(given), "reprise")
	return bare == "queue" || bare == "queuekey" || hasQueue && strings.HasPrefix(bare, "queue")
}

var noSeparators = strings.NewReplacer("-", "", "_", "", ".", "", " ", "")

// started answers a call whose start is committed.
func (h *Handler) started(c *call, run api.Run, timeout time.Duration, v view) (answer, error) {
	if timeout > 0 {
		switch in, ended, err := h.await(c, c.ref, run, timeout); {
		case err != nil:
			return answer{}, err
		case ended && in.Status == history.Completed:
			return found(eventjson.Payload(in.Output)), nil
		case ended:
			ctx, cancel := context.WithTimeout(c.admitted, patience)
			defer cancel()
			if a, err := h.show(ctx, c, in, v); !errors.Is(err, api.ErrOverloaded) { // 429 would invite a second start
				return a, err
			}
		}
	}
	l := c.links(v)
	return answer{status: http.StatusAccepted, body: l, headers: map[string]string{"Location": l.Status, "Retry-After": "10"}}, nil
}
