package client

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/api/reprisev1"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/wire"
)

// Start starts the orchestration with the given name. It returns the ID of the instance
// when the start is committed. A nil input means that there is none. If no node has code
// for the name, the instance waits for such a node.
//
// Errors: [ErrExists], which is an *[ExistsError] or [ErrAlreadyRan]; [ErrTooLarge], [ErrInvalid],
// [ErrOverloaded], [ErrUnavailable], and that of the context. After the last two, the instance may
// have been started, unless the error is also ErrOverloaded. Repeat the call with [StartOnce] and the same ID.
func (c *Client) Start(ctx context.Context, name string, input history.Payload, opts ...StartOption) (history.InstanceID, error) {
	id, _, err := c.start(ctx, name, input, opts)
	return id, err
}

// start also returns with which execution the instance was started.
func (c *Client) start(ctx context.Context, name string, input history.Payload, opts []StartOption) (history.InstanceID, history.ExecutionID, error) {
	s, err := c.newStart(name, input, opts)
	if err != nil {
		return "", "", err
	}
	s.identify(ctx)
	var m *durabletask.CreateInstanceResponse
	err = s.do(ctx, s.call("start"), func(ctx context.Context, conn *grpc.ClientConn, opts ...grpc.CallOption) (err error) {
		m, err = durabletask.NewTaskHubSidecarServiceClient(conn).StartInstance(ctx, s.request(), opts...)
		return err
	})
	if err != nil {
		return "", "", s.explain(ctx, err)
	}
	return s.id, history.ExecutionID(m.GetExecutionId()), nil
}

// executeRepeats is how long [Client.Execute] repeats its call. Then it only confirms the start, and waits
// with another call. Otherwise a proxy could cut each attempt until the cluster has forgotten the start.
const executeRepeats = time.Minute

// Execute starts an orchestration like [Client.Start], waits for its end, and returns the
// instance; [Client.Outcome] says whether it completed. One call is faster than Start and
// [Client.Wait]. After an error that is neither [ErrRefused] nor [ErrOverloaded], the instance may be
// running: repeat the call with [StartOnce] and the same ID.
func (c *Client) Execute(ctx context.Context, name string, input history.Payload, opts ...StartOption) (Instance, error) {
	s, err := c.newStart(name, input, opts)
	if err != nil {
		return Instance{}, err
	}
	s.identify(ctx)
	what := s.call("execute")
	what.long = true
	var m *reprisev1.ExecuteInstanceResponse
	began := time.Now()
	err = s.do(ctx, what, func(ctx context.Context, conn *grpc.ClientConn, opts ...grpc.CallOption) (err error) {
		if time.Since(began) > executeRepeats {
			started, err := durabletask.NewTaskHubSidecarServiceClient(conn).StartInstance(ctx, s.request(), opts...)
			m = &reprisev1.ExecuteInstanceResponse{ExecutionId: started.GetExecutionId()}
			return err
		}
		m, err = reprisev1.NewOrchestrationServiceClient(conn).ExecuteInstance(ctx, &reprisev1.ExecuteInstanceRequest{Start: s.request()}, opts...)
		return err
	})
	if errors.Is(err, ErrReplaced) { // only the wait can end so
		return Instance{}, expiredBy(err)
	}
	if err != nil {
		return Instance{}, s.explain(ctx, err)
	}
	if m.GetState() == nil { // the orchestration runs longer than a node waits in this call
		in, err := c.only(history.ExecutionID(m.GetExecutionId())).Wait(ctx, s.id)
		if errors.Is(err, ErrRefused) { // the run has started, so only the wait was refused
			err = expiredBy(err)
		}
		return in, err
	}
	return instanceFromWire(m.GetState()), nil
}

// starting is a start that has not been answered yet.
type starting struct {
	start
	client *Client
	name   string
	input  history.Payload
	info   *Call

	randomID bool
	digest   history.InputDigest
	// messageID is set for the start of an activity, unless it comes with a message.
	messageID  string
	hasMessage bool
}

func (c *Client) newStart(name string, input history.Payload, opts []StartOption) (*starting, error) {
	s := &starting{client: c, name: name, input: input}
	for _, opt := range opts {
		opt(&s.start)
	}
	if s.emptyID && (s.once || len(s.replaced) > 0) {
		return nil, fmt.Errorf("start %q: %w: the ID is empty, so the start cannot use or replace an existing instance; give StartOnce or WithID an ID", name, ErrInvalid)
	}
	if s.id == "" {
		s.id, s.randomID = history.InstanceID(api.NewID()), true
	} else {
		s.digest = c.inputDigest(datum{input, s.value})
	}
	if err := history.ValidateOrchestrationID(s.id); err != nil {
		return nil, fmt.Errorf("start: %w: %w", ErrInvalid, err)
	}
	if err := s.checkQueue(); err != nil {
		return nil, fmt.Errorf("start %q: %w: %w", name, ErrInvalid, err)
	}
	return s, nil
}

// identify makes the start of an activity take effect once. One with a chosen ID that replaces a failed run, but no
// completed one, does that already. It gets no message ID, because a leader of release 0.6 would never try it again.
func (s *starting) identify(ctx context.Context) {
	if s.randomID || !slices.Contains(s.replaced, history.Failed) || slices.Contains(s.replaced, history.Completed) {
		s.messageID = s.identifyAs(ctx, history.KindExecutionStarted, s.name, datum{s.input, s.value})
	}
}

// identifyAs returns the message ID that the client has got in an activity, or "". It also replaces a random instance ID.
func (s *starting) identifyAs(ctx context.Context, kind history.Kind, name string, d datum) string {
	to := s.id
	if s.randomID {
		to = ""
	}
	c := s.client.identified(ctx, kind, to, name, d)
	if c == s.client {
		return ""
	}
	if s.client = c; s.randomID {
		s.id, s.once = history.InstanceID(strings.TrimPrefix(*c.messageID, history.ActivityMessage)), true
	}
	return *c.messageID
}

// call describes the call that makes the start.
func (s *starting) call(operation string) call {
	what := s.client.changes(s.id, operation, "%s %q", operation, s.id)
	what.scheduled = s.at.After(s.client.config.now())
	s.info, what.message = what.info, s.messageID != ""
	s.info.Name, s.info.Tags, s.info.Trace = s.name, maps.Clone(s.tags), s.trace
	return what
}

// request returns the wire form of the start, with the changes of interceptors.
func (s *starting) request() *durabletask.CreateInstanceRequest {
	req := &durabletask.CreateInstanceRequest{
		InstanceId:                 string(s.id),
		Name:                       s.name,
		Input:                      wire.FromPayload(s.input),
		ScheduledStartTimestamp:    wire.FromTime(s.at),
		OrchestrationIdReusePolicy: s.reusePolicy(),
		RequestTime:                wire.FromTime(s.client.config.now()),
		Tags:                       s.info.Tags,
		ParentTraceContext:         wire.FromTrace(s.info.Trace.Clean()),
		Queue:                      wire.FromQueueEntry(s.queue),
		RandomId:                   s.randomID,
		InputDigest:                s.digest,
		MessageId:                  s.messageID,
	}
	if s.timeout != 0 {
		req.Timeout = durationpb.New(s.timeout)
	}
	if s.version != "" {
		req.Version = wrapperspb.String(s.version)
	}
	return req
}

// FamilyOption says which sub-orchestrations [Client.Terminate] and [Client.Suspend] cover.
type FamilyOption func(*familyOptions)

type familyOptions struct{ withoutChildren bool }

// WithoutChildren changes only the instance itself. Its sub-orchestrations run on.
func WithoutChildren() FamilyOption {
	return func(o *familyOptions) { o.withoutChildren = true }
}

func coversChildren(opts []FamilyOption) bool {
	var o familyOptions
	for _, opt := range opts {
		opt(&o)
	}
	return !o.withoutChildren
}

// Terminate ends an instance without running its code. The reason, which may be nil,
// becomes its output. An instance that has ended stays as it is, and that is not an error.
// The error is [ErrNotFound] if there is no such instance.
//
// Unless [WithoutChildren] is given, it also terminates all sub-orchestrations, at any depth, even if the
// instance has ended or does not wait for them. They have ended when the call returns without an error.
// After an error, repeat it. Detached orchestrations continue.
//
// It also ends children that are still starting, and those from before a continue-as-new, a rewind, or a restart
// under the same ID. It does not end:
//
//   - orchestrations that an entity has started, or another instance that has taken the ID of a child;
//   - children of an earlier instance with this ID that was purged, or replaced by a start after its end.
//     "reprise terminate" counts them, and ends them if you select them with --parent;
//   - descendants of a purged or replaced child, if the history that names this child is gone, too.
//
// With filters, "reprise terminate" begins only at open instances.
func (c *Client) Terminate(ctx context.Context, id history.InstanceID, reason history.Payload, opts ...FamilyOption) error {
	_, err := Do(ctx, c, api.Terminate, api.TerminateParams{ID: id, Reason: api.Reason(reason), WithoutChildren: !coversChildren(opts)})
	return err
}
