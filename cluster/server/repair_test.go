//go:build long

package server

import (
	"context"
	"reflect"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/api/reprisev1"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition/leader"
)

// repairFake notes requests and gives one answer.
type repairFake struct {
	idle
	got    any
	answer error
}

func (f *repairFake) RetryNow(_ context.Context, r leader.RetryNowRequest) error {
	f.got = r
	return f.answer
}

func (f *repairFake) Resolve(_ context.Context, r leader.ResolveRequest) error {
	f.got = r
	return f.answer
}

func TestRepairService(t *testing.T) {
	f := &repairFake{}
	_, conn := dial(t, &fake{others: others{f}})
	c := reprisev1.NewRepairServiceClient(conn)
	ctx := metadata.AppendToOutgoingContext(t.Context(), "taskhub", "shop", "reprise-execution", "x1", "reprise-request-id", "r1", "reprise-request-time", "5000000000")
	of := leader.PendingActivity{Instance: leader.InstanceRef{Hub: "shop", ID: "i"}, Run: "x1", TaskID: 3}
	who := leader.RequestIdentity{ID: "r1", Sent: time.Unix(5, 0).UTC()}
	retry := func() error {
		_, err := c.RetryActivity(ctx, &reprisev1.RetryActivityRequest{InstanceId: "i", TaskId: 3})
		return err
	}
	resolve := func(result *wrapperspb.BytesValue, failure *durabletask.TaskFailureDetails) error {
		_, err := c.ResolveActivity(ctx, &reprisev1.ResolveActivityRequest{InstanceId: "i", TaskId: 3, Result: result, Failure: failure})
		return err
	}
	for _, call := range []struct {
		do   func() error
		want any
	}{
		{retry, leader.RetryNowRequest{Activity: of, Identity: who}},
		{func() error { return resolve(wrapperspb.Bytes([]byte("7")), nil) }, leader.ResolveRequest{Activity: of, Result: history.Payload("7"), Identity: who}},
		{func() error { return resolve(nil, &durabletask.TaskFailureDetails{ErrorMessage: "no"}) }, leader.ResolveRequest{Activity: of, Failure: &history.Failure{Message: "no"}, Identity: who}},
	} {
		f.answer = nil
		if err := call.do(); err != nil || !reflect.DeepEqual(f.got, call.want) {
			t.Errorf("%+v, %v, want %+v", f.got, err, call.want)
		}
		f.answer = leader.ErrStale
		if err := call.do(); status.Code(err) != codes.FailedPrecondition {
			t.Error(err)
		}
	}
}
