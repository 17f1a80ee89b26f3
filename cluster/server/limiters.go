package server

import (
	"context"

	"github.com/reprise-run/reprise/api/reprisev1"
	"github.com/reprise-run/reprise/cluster/access"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/wire"
)

// limiterService shows and changes limiters.
type limiterService struct {
	reprisev1.UnimplementedLimiterServiceServer
	backend Backend
}

// ListLimiters returns all limiters of the task hub.
func (s *limiterService) ListLimiters(ctx context.Context, _ *reprisev1.ListLimitersRequest) (*reprisev1.ListLimitersResponse, error) {
	hub, err := taskHub(ctx)
	if err != nil {
		return nil, err
	}
	all, err := s.backend.Limiters(ctx, hub)
	answer := &reprisev1.ListLimitersResponse{}
	for _, l := range all {
		answer.Limiters = append(answer.Limiters, wire.FromLimiter(l))
	}
	return answer, err
}

// GetLimiter describes a limiter.
func (s *limiterService) GetLimiter(ctx context.Context, m *reprisev1.GetLimiterRequest) (*reprisev1.GetLimiterResponse, error) {
	hub, err := taskHub(ctx)
	if err != nil {
		return nil, err
	}
	query := wire.LimiterQuery(m)
	if query.Max, err = keysPerPage(m.GetMax()); err != nil {
		return nil, err
	}
	d, err := s.backend.Limiter(ctx, hub, query)
	return wire.FromLimiterDetail(d), err
}

// ChangeLimiter changes a limiter or one of its keys.
func (s *limiterService) ChangeLimiter(ctx context.Context, m *reprisev1.ChangeLimiterRequest) (*reprisev1.ChangeLimiterResponse, error) {
	hub, err := taskHub(ctx)
	if err != nil {
		return nil, err
	}
	who, err := identityOrNew(ctx)
	if err != nil {
		return nil, err
	}
	l, err := s.backend.ChangeLimiter(ctx, hub, wire.LimiterChange(m), who)
	return &reprisev1.ChangeLimiterResponse{Limiter: wire.FromLimiter(l)}, err
}

// subjectOfLimiter says what a change does, for the audit log.
func subjectOfLimiter(c history.LimiterChange) access.Subject {
	var words changeWords
	words.add(c.Reset, "reset")
	if q := c.Set.Calls; q != nil {
		words.add(true, "calls=%d/%v", q.Amount, q.Window)
	}
	if q := c.Set.Units; q != nil {
		words.add(true, "units=%d/%v", q.Amount, q.Window)
	}
	addSetting(&words, "burst", c.Set.Burst)
	words.add(c.Hold, "hold")
	words.add(c.HoldFor != 0, "for=%v", c.HoldFor)
	words.add(c.Open, "open")
	words.add(c.Delete, "delete")
	return access.Subject{Limiter: c.Limiter, Change: words.forKey(c.Key)}
}
