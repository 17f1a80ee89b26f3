package client

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"

	reprise "github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/api/reprisev1"
	"github.com/reprise-run/reprise/history"
)

// TestPolicyOfAStart: a start without options must send a policy that replaces nothing. Without a
// policy, a node of release 0.6 may replace an instance that has ended.
func TestPolicyOfAStart(t *testing.T) {
	var got *durabletask.OrchestrationIdReusePolicy
	c := connect(t, []*fakeNode{{start: func(m *durabletask.CreateInstanceRequest) error {
		got = m.GetOrchestrationIdReusePolicy()
		return nil
	}}})
	for name, s := range map[string]struct {
		opts           []StartOption
		replaced, used int
	}{
		"default":               {nil, 0, 0},
		"use":                   {[]StartOption{StartOnce("i")}, 0, 7},
		"replace":               {[]StartOption{ReplaceExisting(history.Completed, history.Canceled)}, 2, 0},
		"replace a live one":    {[]StartOption{ReplaceExisting(history.Running)}, 1, 0},
		"try again if it fails": {[]StartOption{ReplaceExisting(history.Failed), StartOnce("i")}, 1, 7},
	} {
		if _, err := c.Start(t.Context(), "o", nil, s.opts...); err != nil {
			t.Fatal(err)
		}
		action := durabletask.CreateOrchestrationAction_CREATE_ORCHESTRATION_ACTION_TERMINATE
		if s.used > 0 { // no start may use the run of another orchestrator
			action = durabletask.CreateOrchestrationAction_CREATE_ORCHESTRATION_ACTION_SAME_ORCHESTRATOR
		}
		if got == nil || len(got.GetReplaceableStatus()) != s.replaced || len(got.GetUsedStatus()) != s.used || got.GetAction() != action {
			t.Errorf("%s: %v", name, got)
		}
	}
}

// TestExistingInstanceIsInTheError: both ways to start return the instance that has the ID.
func TestExistingInstanceIsInTheError(t *testing.T) {
	c := connect(t, []*fakeNode{{
		start: fails(codes.AlreadyExists),
		fakeAsked: fakeAsked{execute: func(m *reprisev1.ExecuteInstanceRequest) (*reprisev1.ExecuteInstanceResponse, error) {
			return nil, fails(codes.AlreadyExists)(nil)
		}},
		detail: func(context.Context) (*reprisev1.GetInstanceDetailResponse, error) {
			return &reprisev1.GetInstanceDetailResponse{Exists: true, State: endedState(history.Completed, "42")}, nil
		},
	}})
	_, started := Run(t.Context(), c, double, 21, WithID("i"))
	_, executed := Execute(t.Context(), c, double, 21, WithID("i"))
	for _, err := range []error{started, executed} {
		var exists *ExistsError
		if !errors.Is(err, ErrExists) || !errors.Is(err, ErrRefused) || !errors.As(err, &exists) {
			t.Fatal(err)
		}
		if exists.Instance.Status != history.Completed || string(exists.Instance.Output) != "42" || !strings.Contains(err.Error(), "it is Completed") {
			t.Errorf("%v: %+v", err, exists.Instance)
		}
	}
}

// TestHandleNamesItsRun: each call of a handle, or with its client, is for the instance that was
// started. A call by ID is for whatever instance has the ID.
func TestHandleNamesItsRun(t *testing.T) {
	var methods, runs []string
	note := func(ctx context.Context, method string) {
		md, _ := metadata.FromOutgoingContext(ctx)
		methods, runs = append(methods, method), append(runs, strings.Join(md.Get("reprise-execution"), ""))
	}
	refusing := errors.New("the test sends nothing")
	c := connect(t, []*fakeNode{{start: works}}, WithDialOptions(
		grpc.WithUnaryInterceptor(func(ctx context.Context, method string, req, reply any, conn *grpc.ClientConn, invoke grpc.UnaryInvoker, opts ...grpc.CallOption) error {
			if strings.HasSuffix(method, "GetRoutes") || strings.HasSuffix(method, "StartInstance") {
				return invoke(ctx, method, req, reply, conn, opts...)
			}
			note(ctx, method)
			return refusing
		}),
		grpc.WithStreamInterceptor(func(ctx context.Context, _ *grpc.StreamDesc, _ *grpc.ClientConn, method string, _ grpc.Streamer, _ ...grpc.CallOption) (grpc.ClientStream, error) {
			note(ctx, method)
			return nil, refusing
		})))
	started, err := Run(t.Context(), c, double, 21)
	if err != nil {
		t.Fatal(err)
	}
	for h, want := range map[Handle[int]]string{started: "x1", Attach(c, double, "i"): ""} {
		methods, runs = nil, nil
		_, err1 := h.Result(t.Context())
		_, err2 := h.Status(t.Context())
		err3, err4 := h.Cancel(t.Context()), h.Terminate(t.Context(), "enough")
		err5 := Raise(t.Context(), h.Client(), h.ID(), reprise.NewEvent[int]("e"), 1)
		_, err6 := Query(t.Context(), h.Client(), h.ID(), progress, 1)
		errs := []error{err1, err2, err3, err4, err5, err6}
		for _, err := range h.Watch(t.Context()) {
			errs = append(errs, err)
		}
		for _, err := range h.History(t.Context()) {
			errs = append(errs, err)
		}
		if len(errs) != 8 || slices.ContainsFunc(errs, func(err error) bool { return !errors.Is(err, refusing) }) {
			t.Errorf("%v", errs)
		}
		if len(runs) != len(errs) || slices.ContainsFunc(runs, func(run string) bool { return run != want }) {
			t.Errorf("%q were for the runs %q, want %q", methods, runs, want)
		}
	}
}
