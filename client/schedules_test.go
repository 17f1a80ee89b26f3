package client

import (
	"context"
	"errors"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	reprise "github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api/reprisev1"
	"github.com/reprise-run/reprise/schedule"
)

// scheduleNode is of release 0.6. It has two schedules, on two pages.
type scheduleNode struct {
	reprisev1.UnimplementedScheduleServiceServer
	created []*reprisev1.ScheduleSpec
	ids     []string // of requests
}

func (n *scheduleNode) ListSchedules(_ context.Context, m *reprisev1.ListSchedulesRequest) (*reprisev1.ListSchedulesResponse, error) {
	one := func(name string) []*reprisev1.Schedule {
		return []*reprisev1.Schedule{{Spec: &reprisev1.ScheduleSpec{Name: name}}}
	}
	if m.GetCursor() == "" {
		return &reprisev1.ListSchedulesResponse{Schedules: one("a"), Cursor: "more"}, nil
	}
	return &reprisev1.ListSchedulesResponse{Schedules: one("b")}, nil
}

// CreateSchedule loses its first answer.
func (n *scheduleNode) CreateSchedule(ctx context.Context, m *reprisev1.CreateScheduleRequest) (*reprisev1.CreateScheduleResponse, error) {
	n.created = append(n.created, m.GetSpec())
	n.ids = append(n.ids, metadata.ValueFromIncomingContext(ctx, "reprise-request-id")...)
	if len(n.created) == 1 {
		return nil, status.Error(codes.Unavailable, "lost")
	}
	return &reprisev1.CreateScheduleResponse{}, nil
}

func TestSchedulesOnRelease06(t *testing.T) {
	n := &fakeNode{}
	c, ctx := connect(t, []*fakeNode{n}), t.Context()

	type region struct{ Region string }
	report := reprise.NewOrchestrator[region, reprise.None]("report").Version("2")
	target, err := ScheduledStart(c, report, region{"eu"})
	if err != nil {
		t.Fatal(err)
	}
	if err := c.Schedules().Create(ctx, schedule.Spec{Name: "nightly", Cron: "0 2 * * *", Target: target}); err != nil {
		t.Fatal(err)
	}
	got := n.created[0]
	if to := got.GetTarget(); got.GetCron() != "0 2 * * *" || to.GetOrchestration() != "report" || to.GetVersion() != "2" || string(to.GetInput().GetValue()) != `{"Region":"eu"}` {
		t.Errorf("created %v", got)
	}
	if len(n.ids) != 2 || n.ids[0] != n.ids[1] {
		t.Errorf("the repeated call is another request: %q", n.ids)
	}

	names := ""
	for s, err := range c.Schedules().List(ctx) {
		if err != nil {
			t.Fatal(err)
		}
		names += s.Spec.Name
	}
	if names != "ab" {
		t.Errorf("listed %q", names)
	}

	if _, err := c.Schedules().Trigger(ctx, "nightly"); !errors.Is(err, ErrNotSupported) {
		t.Errorf("a call that no upgrade needs: %v", err)
	}
}
