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
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/reprise-run/reprise/api/reprisev1"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition/leader"
	"github.com/reprise-run/reprise/schedule"
)

// keptCommand keeps the last command.
type keptCommand struct {
	idle
	hub  history.TaskHub
	name string
	last schedule.Command
	who  leader.RequestIdentity
	err  error // the answer
}

func (k *keptCommand) ChangeSchedule(_ context.Context, hub history.TaskHub, name string, c schedule.Command, who leader.RequestIdentity) (schedule.Answer, error) {
	k.hub, k.name, k.last, k.who = hub, name, c, who
	return schedule.Answer{Instance: "i", Times: 3}, k.err
}

func TestChangeSchedule(t *testing.T) {
	b := &keptCommand{}
	_, conn := dial(t, &fake{others: others{b}})
	service := reprisev1.NewScheduleServiceClient(conn)
	ctx := metadata.AppendToOutgoingContext(t.Context(), "taskhub", "orders", "reprise-request-id", "r1", "reprise-request-time", "7")

	from, to := time.Unix(10, 0).UTC(), time.Unix(20, 0).UTC()
	m, err := service.BackfillSchedule(ctx, &reprisev1.BackfillScheduleRequest{Name: "nightly", From: timestamppb.New(from), To: timestamppb.New(to), Again: true, Count: true})
	want := schedule.Command{Action: schedule.Backfill, From: from, To: to, Again: true, DryRun: true}
	if err != nil || m.GetTimes() != 3 || b.hub != "orders" || b.name != "nightly" || !reflect.DeepEqual(b.last, want) || b.who.ID != "r1" {
		t.Errorf("backfill: %v, %v; the node got %+v", m, err, b)
	}

	// The node finds the answer by the ID of the request, so there is always one.
	if _, err := service.TriggerSchedule(t.Context(), &reprisev1.TriggerScheduleRequest{Name: "nightly"}); err != nil || b.who.ID == "" {
		t.Errorf("without a request ID: %v; the node got %+v", err, b)
	}

	b.err = leader.ErrExists
	_, err = service.CreateSchedule(ctx, &reprisev1.CreateScheduleRequest{Spec: &reprisev1.ScheduleSpec{Name: "hourly"}})
	if status.Code(err) != codes.AlreadyExists || b.name != "hourly" || b.last.Spec == nil || b.last.Spec.Name != "hourly" {
		t.Errorf("create: %v; the node got %+v", err, b)
	}
}

// The audit log says which schedule a call changed.
func TestSubjectOfSchedule(t *testing.T) {
	for _, req := range []any{
		&reprisev1.CreateScheduleRequest{Spec: &reprisev1.ScheduleSpec{Name: "s"}}, &reprisev1.ReplaceScheduleRequest{Spec: &reprisev1.ScheduleSpec{Name: "s"}},
		&reprisev1.PauseScheduleRequest{Name: "s"}, &reprisev1.ResumeScheduleRequest{Name: "s"}, &reprisev1.TriggerScheduleRequest{Name: "s"},
		&reprisev1.BackfillScheduleRequest{Name: "s"}, &reprisev1.DeleteScheduleRequest{Name: "s"}, &reprisev1.GetScheduleRequest{Name: "s"},
	} {
		if got := subjectOf(req, nil); got.Schedule != "s" || got.Instance != "" {
			t.Errorf("%T: %+v", req, got)
		}
	}
}
