package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/emptypb"

	reprise "github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/api/reprisev1"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/wire"
)

// Prepared is a start, an event or a signal that is encoded, but not sent. It can be stored, and given to
// [Client.Deliver] by another process, also one of a later release. Package outbox does that for SQL databases.
type Prepared struct {
	Operation string // "start", "raise" or "signal"; "send" for a start with an event, or with a message ID
	TaskHub   history.TaskHub
	Instance  history.InstanceID
	Name      string // of the orchestration, the event or the entity's operation
	// Message is the request in its wire form. The client's codec has encoded the payload in it.
	Message []byte
}

// PrepareRun returns the request that [Run] would send. Interceptors see the start now, so it belongs to the
// trace of ctx. The cluster is not called.
func PrepareRun[In, Out any](ctx context.Context, c *Client, d reprise.Orchestrator[In, Out], input In, opts ...StartOption) (Prepared, error) {
	payload, opts, err := prepare(c, d, input, opts)
	if err != nil {
		return Prepared{}, err
	}
	s, err := c.newStart(d.Name(), payload, opts)
	if err != nil {
		return Prepared{}, err
	}
	return c.pack(noteRaw[In](ctx), s.call("start"), func() (proto.Message, error) { return s.request(), s.validate() })
}

// validate finds now what the cluster would refuse later.
func (s *starting) validate() error {
	if s.timeout < 0 {
		return fmt.Errorf("the timeout is %v; it cannot be negative", s.timeout)
	}
	return history.ValidateTags(s.info.Tags)
}

// PrepareRaise is like [PrepareRun] for [Raise].
func PrepareRaise[T any](ctx context.Context, c *Client, id history.InstanceID, e reprise.Event[T], data T, opts ...RaiseOption) (Prepared, error) {
	payload, err := c.encode(data, "data of event %q", e.Name())
	if err != nil {
		return Prepared{}, err
	}
	what := c.sends(id, "raise", e.Name(), "raise event %q for %q")
	for _, opt := range opts {
		opt(what.info)
	}
	return c.pack(noteRaw[T](ctx), what, func() (proto.Message, error) {
		return &durabletask.RaiseEventRequest{
			InstanceId: string(id), Name: e.Name(), Input: wire.FromPayload(payload), RefuseEnded: true, Tags: what.info.MessageTags,
			ParentTraceContext: wire.FromTrace(what.info.Trace.Clean()),
		}, cmp.Or(history.ValidateOrchestrationID(id), history.ValidateEventName(e.Name()), history.ValidateMessageTags(what.info.MessageTags))
	})
}

// PrepareSignal is like [PrepareRun] for [Signal].
func PrepareSignal[State, In, Out any](ctx context.Context, c *Client, e reprise.EntityRef[State], p reprise.Operation[State, In, Out], input In, opts ...SignalOption) (Prepared, error) {
	payload, err := c.encode(input, "input of operation %q", p.Name())
	if err != nil {
		return Prepared{}, err
	}
	req := &durabletask.SignalEntityRequest{InstanceId: string(e.ID()), Name: p.Name(), Input: wire.FromPayload(payload)}
	for _, opt := range opts {
		opt(req)
	}
	what := c.sends(e.ID(), "signal", p.Name(), "signal %q to %q")
	what.info.Trace = wire.Trace(req.GetParentTraceContext())
	return c.pack(noteRaw[In](ctx), what, func() (proto.Message, error) {
		req.ParentTraceContext = wire.FromTrace(what.info.Trace.Clean())
		return req, cmp.Or(history.ValidateEntityID(e.ID()), history.ValidateOperationName(p.Name()))
	})
}

// pack passes a call through the interceptors, and encodes the request that it has then.
func (c *Client) pack(ctx context.Context, what call, request func() (proto.Message, error)) (Prepared, error) {
	if c.run != "" {
		return Prepared{}, fmt.Errorf("%s: %w: the client of a handle cannot prepare requests", what.what, ErrInvalid)
	}
	p := Prepared{Operation: what.info.Operation, TaskHub: c.config.hub, Instance: what.info.Instance, Name: what.info.Name}
	err := c.intercepted(ctx, what, func(context.Context, *Call) error {
		m, err := request()
		if err = cmp.Or(c.check(what), err); err == nil {
			if _, starts := m.(*reprisev1.SendMessageRequest); starts || c.messageID != nil {
				send := c.wrap(m)
				send.Receipt = true
				m, p.Operation = send, "send"
			}
			if c.decrypts != nil {
				wire.Convert(sealing(c.decrypts), m.ProtoReflect())
			}
			dateLimits(m)
			p.Message, err = proto.Marshal(m)
			p.Message = wire.AppendPurpose(p.Message, c.plainOnPurpose(ctx))
		}
		if err != nil {
			return fmt.Errorf("%s: %w: %w", what.what, ErrInvalid, err)
		}
		return nil
	})
	if err == nil && p.Message == nil {
		err = fmt.Errorf("%s: an interceptor did not call the next handler, so there is no request", what.what)
	}
	if err != nil {
		return Prepared{}, err
	}
	return p, nil
}

// Receipt makes a request take effect once, however often it is delivered, and by whichever process.
type Receipt struct {
	// ID is unique among the requests to the instance. It has at most 128 bytes of printable ASCII.
	ID string
	// Sent is the time of the first attempt. Store it before that attempt. A refusal stays the answer for
	// this time; with a later one, the request is tried again.
	Sent time.Time
	// Cluster, if it is set, makes any other cluster refuse the request with [ErrOtherCluster]. A restored cluster has
	// a new ID, so the sender learns that earlier requests may be lost before a later one overtakes them.
	Cluster string
}

// ErrOtherCluster: the cluster is not that of [Receipt].Cluster. It has done nothing.
var ErrOtherCluster = api.Errorf(api.CodeOtherCluster, "%w: the request is for another cluster", ErrRefused)

// ClusterID returns the ID of the cluster that answers now. Unlike [Client.Cluster], it needs no role.
//
// A restored cluster shares the first half of its ID with the old one. Only such a cluster has the old receipts, so send
// delivered requests again to no other.
func (c *Client) ClusterID(ctx context.Context) (string, error) {
	what := c.general("cluster-id", "ask for the ID of the cluster")
	m, err := ask(ctx, c, what, reprisev1.NewRepriseServiceClient, reprisev1.RepriseServiceClient.GetRoutes, &reprisev1.GetRoutesRequest{})
	if err == nil && m.GetClusterId() == "" {
		err = fmt.Errorf("%s: %w: the node has not joined a cluster yet", what.what, ErrUnavailable)
	}
	return m.GetClusterId(), err
}

// Deliver sends a prepared request to its task hub, and returns when it is committed. A repetition with the same
// receipt succeeds and has no effect, even if the instance was purged. Interceptors see the operation "deliver".
//
// Errors: those of [Run], [Raise] and [Signal]; [ErrExpired] if the request was first sent more than
// [history.ReceiptAge] ago.
func (c *Client) Deliver(ctx context.Context, p Prepared, r Receipt) error {
	c = c.InTaskHub(p.TaskHub)
	c.decrypts = nil // the payload is in its final form
	// The call has no identity of its own, which the client could give a new time.
	what := c.reads(p.Instance, "deliver", "deliver %s %q for %q", p.Operation, p.Name, p.Instance)
	what.info.Name = p.Name
	method, req, reply, err := p.unpack()
	if err == nil && (r.ID == "" || r.Sent.IsZero() || strings.ContainsFunc(r.ID, func(c rune) bool { return c < ' ' || c > '~' })) {
		err = errors.New("the receipt needs a time, and an ID of printable ASCII")
	}
	if err != nil {
		return fmt.Errorf("%s: %w: %w", what.what, ErrInvalid, err)
	}
	return c.do(notePurpose(ctx, req), what, func(ctx context.Context, conn *grpc.ClientConn, opts ...grpc.CallOption) error {
		ctx = metadata.AppendToOutgoingContext(ctx, api.RequestIDKey, r.ID, api.RequestTimeKey, strconv.FormatInt(r.Sent.UnixNano(), 10),
			api.ClusterKey, r.Cluster)
		return conn.Invoke(ctx, method, req, reply, opts...)
	})
}

// unpack returns the gRPC method for the request, and its messages.
func (p Prepared) unpack() (method string, req, reply proto.Message, err error) {
	switch p.Operation {
	case "start":
		method, req, reply = reprisev1.ReceiptService_StartWithReceipt_FullMethodName, &durabletask.CreateInstanceRequest{}, &durabletask.CreateInstanceResponse{}
	case "raise":
		method, req, reply = reprisev1.ReceiptService_RaiseWithReceipt_FullMethodName, &durabletask.RaiseEventRequest{}, &emptypb.Empty{}
	case "signal":
		method, req, reply = reprisev1.ReceiptService_SignalWithReceipt_FullMethodName, &durabletask.SignalEntityRequest{}, &emptypb.Empty{}
	case "send":
		method, req, reply = reprisev1.MessageService_SendMessage_FullMethodName, &reprisev1.SendMessageRequest{}, &reprisev1.SendMessageResponse{}
	default:
		return "", nil, nil, fmt.Errorf("unknown operation %q", p.Operation)
	}
	return method, req, reply, proto.Unmarshal(p.Message, req)
}

// Codec returns the codec for payloads; see [WithCodec].
func (c *Client) Codec() reprise.Codec { return c.config.codec }
