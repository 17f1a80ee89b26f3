package server

import (
	"context"
	"fmt"

	"github.com/reprise-run/reprise/api/reprisev1"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/wire"
	"github.com/reprise-run/reprise/partition/leader"
	"github.com/reprise-run/reprise/timeline"
)

type timelineService struct {
	reprisev1.UnimplementedTimelineServiceServer
	backend Backend
}

// GetTimeline returns when the steps of an orchestration ran.
func (s *timelineService) GetTimeline(ctx context.Context, m *reprisev1.GetTimelineRequest) (*reprisev1.GetTimelineResponse, error) {
	ref, err := instanceRef(ctx, m.GetInstanceId())
	if err != nil {
		return nil, err
	}
	q := timeline.Query{From: int(m.GetFrom()), To: int(m.GetTo())}
	t, err := s.backend.Timeline(ctx, leader.TimelineRequest{Instance: ref, Query: q, Execution: history.ExecutionID(m.GetExecutionId())})
	if err != nil {
		return nil, fmt.Errorf("read timeline of %q: %w", ref.ID, err)
	}
	return wire.FromTimeline(t), nil
}

// GetHistoryLines returns a page of a history.
func (s *timelineService) GetHistoryLines(ctx context.Context, m *reprisev1.GetHistoryLinesRequest) (*reprisev1.GetHistoryLinesResponse, error) {
	ref, err := instanceRef(ctx, m.GetInstanceId())
	if err != nil {
		return nil, err
	}
	q := timeline.LineQuery{From: int(m.GetFrom()), Limit: int(m.GetLimit()), Match: m.GetMatch(), Failures: m.GetFailures()}
	page, err := s.backend.HistoryLines(ctx, leader.LinesRequest{Instance: ref, Query: q, Execution: history.ExecutionID(m.GetExecutionId())})
	if err != nil {
		return nil, fmt.Errorf("read history of %q: %w", ref.ID, err)
	}
	return wire.FromLines(page), nil
}
