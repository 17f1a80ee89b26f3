package client

import (
	"context"
	"encoding/json"
	"fmt"
	"reflect"
	"strings"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
)

// Do does any operation of package [api]:
//
//	limiter, err := client.Do(ctx, c, api.GetLimiter, history.LimiterQuery{Limiter: "provider"})
//
// Like all calls, it is repeated until a node answers, and a change takes effect once. For an operation from
// [api.Lookup], pass an api.Op[any, any], and a request of the operation's type.
func Do[Request, Answer any](ctx context.Context, c *Client, op api.Op[Request, Answer], request Request) (answer Answer, err error) {
	if untyped, ok := any(&answer).(*any); ok {
		typed := reflect.New(op.Answer)
		err = c.operate(ctx, op.Operation, request, typed.Interface())
		*untyped = typed.Elem().Interface()
	} else {
		err = c.operate(ctx, op.Operation, request, &answer)
	}
	if err == nil && c.decrypts != nil {
		answer = opening(c.decrypts).Apply(answer).(Answer)
	}
	if c.noPayloads { // a node of release 0.6 sends them all the same
		answer = api.WithoutPayloads(answer).(Answer)
	}
	return answer, err
}

func (c *Client) operate(ctx context.Context, op *api.Operation, request, answer any) error {
	what := c.callOf(op, request)
	if err := api.Check(request); err != nil {
		return &callError{what.failed(err).Error(), ErrInvalid}
	}
	if c.decrypts != nil {
		request = sealing(c.decrypts).Apply(request)
	}
	data, err := api.EncodeForGRPC(request)
	if err != nil {
		return what.failed(fmt.Errorf("%w: %w", ErrInvalid, err))
	}
	return c.do(ctx, what, func(ctx context.Context, conn *grpc.ClientConn, opts ...grpc.CallOption) error {
		var reply wrapperspb.BytesValue
		err := conn.Invoke(ctx, op.GRPCMethod(), wrapperspb.Bytes(data), &reply, opts...)
		if older := release06[op]; older != nil && status.Code(err) == codes.Unimplemented {
			return older(ctx, conn, request, answer, opts...)
		}
		if err != nil {
			return err
		}
		if err := api.DecodeFromGRPC(reply.Value, answer, json.Unmarshal); err != nil {
			return status.Errorf(codes.Internal, "read the answer: %v", err)
		}
		return nil
	})
}

// callOf returns the call for a request. All of it follows from the row of the operation, and from the request's subject.
func (c *Client) callOf(op *api.Operation, request any) call {
	about, words := api.SubjectOf(request), op.Words()
	what := c.general(strings.Join(words, "-"), "%s", strings.Join(words, " "))
	if name := about.Name(); name != "" {
		what.what = phrase{"%s %q", []any{what.what, name}}
	}
	what.info.Instance, what.slot = history.InstanceID(about.Instance), about.Slot(c.config.hub)
	what.identity, what.long = op.Effect != api.Reads, op.Slow || op.Waits
	return what
}
