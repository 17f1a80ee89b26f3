//go:build long

package server

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/api/reprisev1"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
)

// asked answers queries, updates and watchers.
type asked struct {
	idle
	query  func(api.QueryRequest) (api.QueryAnswer, error)
	update func(api.UpdateRequest) (api.UpdateReply, error)
	watch  func(context.Context, api.WatchRequest) (api.WatchAnswer, error)
}

func (f *asked) Watch(ctx context.Context, r api.WatchRequest) (api.WatchAnswer, error) {
	return f.watch(ctx, r)
}

func (f *asked) Update(_ context.Context, r api.UpdateRequest) (api.UpdateReply, error) {
	return f.update(r)
}

func (f *asked) Query(_ context.Context, r api.QueryRequest) (api.QueryAnswer, error) {
	return f.query(r)
}

func TestQuery(t *testing.T) {
	for _, c := range []struct {
		answer api.QueryAnswer
		err    error
		code   codes.Code
		reason string
	}{
		{answer: api.QueryAnswer{Result: history.Payload("7")}},
		{answer: api.QueryAnswer{Failure: &history.Failure{Message: "no", Code: "shop.no"}}},
		{err: fmt.Errorf("%w: query", contract.ErrNoHandler), code: codes.FailedPrecondition, reason: "no-handler"},
		{err: contract.ErrUnbound, code: codes.FailedPrecondition, reason: "unbound"},
		{err: api.ErrNotFound, code: codes.NotFound, reason: "not-found"},
	} {
		var got api.QueryRequest
		_, conn := dial(t, &fake{others: others{&asked{query: func(r api.QueryRequest) (api.QueryAnswer, error) {
			got = r
			return c.answer, c.err
		}}}})
		ctx := metadata.AppendToOutgoingContext(t.Context(), "taskhub", "h")
		var trailer metadata.MD
		m, err := reprisev1.NewOrchestrationServiceClient(conn).QueryInstance(ctx,
			&reprisev1.QueryInstanceRequest{InstanceId: "i", Name: "q", Input: wrapperspb.Bytes([]byte("1"))}, grpc.Trailer(&trailer))
		if want := (api.InstanceRef{Hub: "h", ID: "i"}); got.Instance != want || got.Name != "q" || string(got.Input) != "1" {
			t.Errorf("asked %+v", got)
		}
		if status.Code(err) != c.code || c.reason != "" && trailer.Get("reprise-error")[0] != c.reason {
			t.Errorf("%v: %v, %v", c.err, err, trailer)
		}
		if err == nil && (string(m.GetResult().GetValue()) != string(c.answer.Result) || (m.GetFailure() == nil) != (c.answer.Failure == nil) || c.answer.Failure != nil && m.GetFailure().GetErrorMessage() != "no") {
			t.Errorf("answer %v", m)
		}
	}
}

func TestUpdate(t *testing.T) {
	var got api.UpdateRequest
	reply := api.UpdateReply{Refused: true, Failure: &history.Failure{Message: "no"}}
	_, conn := dial(t, &fake{others: others{&asked{update: func(r api.UpdateRequest) (api.UpdateReply, error) {
		got = r
		return reply, nil
	}}}})
	c := reprisev1.NewOrchestrationServiceClient(conn)
	req := &reprisev1.UpdateInstanceRequest{InstanceId: "i", Name: "u", Input: wrapperspb.Bytes([]byte("1"))}
	m, err := c.UpdateInstance(metadata.AppendToOutgoingContext(t.Context(), "reprise-request-id", "r", "reprise-request-time", "7"), req)
	if err != nil || !m.GetRefused() || m.GetFailure().GetErrorMessage() != "no" {
		t.Errorf("%v, %v", m, err)
	}
	if got.Identity.ID != "r" || got.Identity.Sent.UnixNano() != 7 || got.Instance.ID != "i" || got.Name != "u" || string(got.Input) != "1" {
		t.Errorf("asked %+v", got)
	}
	reply = api.UpdateReply{Result: history.Payload("2")}
	m, err = c.UpdateInstance(t.Context(), req)
	if err != nil || m.GetRefused() || string(m.GetResult().GetValue()) != "2" || !anyHex.MatchString(got.Identity.ID) || got.Identity.Sent.IsZero() {
		t.Errorf("without an identity: %v, %v, %+v", m, err, got.Identity)
	}
}

// TestExecute: the call does not wait for ever. When it stops waiting, the start is committed.
func TestExecute(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var executed, again api.StartRequest
		running := make(chan api.Instance)
		b := &fake{
			start: func(r api.StartRequest) (api.StartAnswer, error) {
				again = r
				return api.StartAnswer{Execution: "x1"}, nil
			},
			execute: func(ctx context.Context, r api.StartRequest) (api.Instance, error) {
				executed = r
				select {
				case in := <-running:
					return in, nil
				case <-ctx.Done():
					return api.Instance{}, ctx.Err()
				}
			},
		}
		s := &orchestrationService{backend: b}
		req := &reprisev1.ExecuteInstanceRequest{Start: &durabletask.CreateInstanceRequest{InstanceId: "i", Name: "o", Input: wrapperspb.Bytes([]byte("1"))}}
		go func() { running <- api.Instance{Status: history.Completed, Output: history.Payload("2")} }()
		m, err := s.ExecuteInstance(t.Context(), req)
		if err != nil || string(m.GetState().GetOutput().GetValue()) != "2" || executed.Name != "o" || string(executed.Input) != "1" || executed.Identity.ID == "" {
			t.Errorf("%v, %v, executed %+v", m, err, executed)
		}
		if m, err = s.ExecuteInstance(t.Context(), req); err != nil || m.GetState() != nil || m.GetExecutionId() != "x1" || !reflect.DeepEqual(again, executed) {
			t.Errorf("one that does not end: %v, %v; executed %+v, asked again with %+v", m, err, executed, again)
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if _, err = s.ExecuteInstance(ctx, req); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("a caller without patience: %v", err)
		}
		b.start = func(api.StartRequest) (api.StartAnswer, error) { return api.StartAnswer{}, api.ErrExists }
		if _, err = s.ExecuteInstance(t.Context(), req); !errors.Is(err, api.ErrExists) {
			t.Errorf("one whose start was never committed, of an ID in use: %v", err)
		}
		b.execute = func(context.Context, api.StartRequest) (api.Instance, error) {
			return api.Instance{}, api.ErrExists
		}
		if _, err = s.ExecuteInstance(t.Context(), req); !errors.Is(err, api.ErrExists) {
			t.Errorf("an ID in use: %v", err)
		}
	})
}
