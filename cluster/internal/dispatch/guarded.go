package dispatch

import (
	"context"

	"github.com/reprise-run/reprise/cluster/internal/crashes"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition/leader"
)

// guardedEpisode runs an episode on this node, if the guard allows it.
func (c *Code) guardedEpisode(ctx context.Context, req leader.EpisodeRequest) (history.Episode, error) {
	if !c.bindsOrchestrator(req) {
		return c.Orchestrators.Episode(ctx, req)
	}
	ticket, err := c.Guard.Begin(ctx, crashes.OfEpisode(c.Program, &req))
	if err != nil {
		return history.Episode{}, err
	}
	episode, err := c.Orchestrators.Episode(ctx, req)
	ticket.End(crashes.OutcomeOfEpisode(episode, err))
	return episode, err
}

func (c *Code) bindsOrchestrator(req leader.EpisodeRequest) bool {
	_, err := c.Registry.OrchestratorOf(req.Name, req.Version)
	return err == nil
}

// guardedQuery is like guardedEpisode.
func (c *Code) guardedQuery(ctx context.Context, q leader.Inquiry) (leader.QueryAnswer, error) {
	if !c.Guard.Watches() || !c.bindsOrchestrator(q.Execution) {
		return c.Orchestrators.Query(ctx, q)
	}
	ticket, err := c.Guard.Begin(ctx, crashes.OfQuery(c.Program, &q))
	if err != nil {
		return leader.QueryAnswer{}, err
	}
	answer, err := c.Orchestrators.Query(ctx, q)
	ticket.End(crashes.OutcomeOf(err))
	return answer, err
}

// guardedOperations is like guardedEpisode.
func (c *Code) guardedOperations(ctx context.Context, req leader.EntityRequest) (history.Batch, error) {
	if !c.Guard.Watches() {
		return c.entities.Operations(ctx, req)
	}
	if _, bound := c.Registry.Entity(req.Name); !bound {
		return history.Batch{}, leader.ErrUnbound
	}
	return c.Guard.Operations(ctx, crashes.OfOperations(c.Program, &req), req, c.entities.Operations)
}
