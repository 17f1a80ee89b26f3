package server

import (
	"context"
	"fmt"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/api/reprisev1"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/tasktags"
	"github.com/reprise-run/reprise/internal/wire"
)

// activityService is for activities that finish outside the cluster.
type activityService struct {
	reprisev1.UnimplementedActivityServiceServer
	backend Backend
}

// CompleteActivity completes an activity with a result.
func (s *activityService) CompleteActivity(ctx context.Context, m *reprisev1.CompleteActivityRequest) (*reprisev1.CompleteActivityResponse, error) {
	err := s.complete(ctx, m.GetToken(), api.CompleteRequest{Result: wire.Payload(m.GetResult())})
	return &reprisev1.CompleteActivityResponse{}, err
}

// FailActivity fails an attempt of an activity.
func (s *activityService) FailActivity(ctx context.Context, m *reprisev1.FailActivityRequest) (*reprisev1.FailActivityResponse, error) {
	f := wire.Failure(m.GetFailure())
	if f == nil {
		return nil, fmt.Errorf("%w: fail an activity: there is no failure", api.ErrInvalid)
	}
	return &reprisev1.FailActivityResponse{}, s.complete(ctx, m.GetToken(), api.CompleteRequest{Failure: tasktags.Marked(f)})
}

func (s *activityService) complete(ctx context.Context, token string, req api.CompleteRequest) (err error) {
	if req.Token, err = parseToken(token); err != nil {
		return err
	}
	if req.Identity, err = identity(ctx); err != nil {
		return err
	}
	if err := s.backend.CompleteActivity(ctx, req); err != nil {
		return ofToken(req.Token, err)
	}
	return nil
}

// HeartbeatActivity reports that an attempt is alive.
func (s *activityService) HeartbeatActivity(ctx context.Context, m *reprisev1.HeartbeatActivityRequest) (*reprisev1.HeartbeatActivityResponse, error) {
	token, err := parseToken(m.GetToken())
	if err != nil {
		return nil, err
	}
	if err := s.backend.HeartbeatActivity(ctx, api.HeartbeatRequest{Token: token, Progress: wire.Payload(m.GetProgress())}); err != nil {
		return nil, ofToken(token, err)
	}
	return &reprisev1.HeartbeatActivityResponse{}, nil
}

// WriteActivityStream adds items of an attempt to a stream.
func (s *activityService) WriteActivityStream(ctx context.Context, m *reprisev1.WriteActivityStreamRequest) (*reprisev1.WriteActivityStreamResponse, error) {
	token, err := parseToken(m.GetToken())
	if err != nil {
		return nil, err
	}
	req := api.WriteRequest{Token: token, Stream: m.GetStream(), Index: m.GetIndex()}
	for _, item := range m.GetItems() {
		req.Items = append(req.Items, item)
	}
	if err := s.backend.WriteActivityStream(ctx, req); err != nil {
		return nil, ofToken(token, err)
	}
	return &reprisev1.WriteActivityStreamResponse{}, nil
}

func parseToken(text string) (history.AttemptToken, error) {
	token, err := history.ParseAttemptToken(text)
	if err != nil {
		return token, fmt.Errorf("%w: %w", api.ErrInvalid, err)
	}
	return token, nil
}

// ofToken adds the activity of a token to an error.
func ofToken(t history.AttemptToken, err error) error {
	return fmt.Errorf("activity %d of %q: %w", t.TaskID, t.Instance, err)
}
