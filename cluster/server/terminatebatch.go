package server

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"golang.org/x/sync/errgroup"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/history"
)

// terminatedAtOnce is how many instances of a batch are terminated at a time.
const terminatedAtOnce = 16

// SkipGracefulOrchestrationTerminations terminates instances, without their children. It returns those that
// are unknown, have ended, or are in a critical section.
func (s *taskHubService) SkipGracefulOrchestrationTerminations(ctx context.Context, m *durabletask.SkipGracefulOrchestrationTerminationsRequest) (*durabletask.SkipGracefulOrchestrationTerminationsResponse, error) {
	hub, err := taskHub(ctx)
	if err != nil {
		return nil, err
	}
	ids := m.GetInstanceBatch().GetInstanceIds()
	if len(ids) > maxBatch {
		return nil, fmt.Errorf("%w: terminate %d instances: at most %d are allowed in one request", api.ErrInvalid, len(ids), maxBatch)
	}
	reason, err := reasonAsOutput(m.GetReason().GetValue())
	if err != nil {
		return nil, err
	}
	left := make([]bool, len(ids))
	seen := make(map[string]bool)
	all, ctx := errgroup.WithContext(ctx)
	all.SetLimit(terminatedAtOnce)
	for i, id := range ids {
		if seen[id] {
			continue
		}
		seen[id] = true
		ref := api.InstanceRef{Hub: hub, ID: history.InstanceID(id)}
		if left[i] = history.ValidateOrchestrationID(ref.ID) != nil; left[i] {
			continue
		}
		all.Go(func() error {
			err := s.backend.Terminate(ctx, api.TerminateRequest{Instance: ref, Reason: reason, Strict: true})
			left[i] = errors.Is(err, api.ErrNotFound) || errors.Is(err, api.ErrEnded) || errors.Is(err, api.ErrNotEnded)
			if err != nil && !left[i] {
				return fmt.Errorf("terminate %q: %w", id, err)
			}
			return nil
		})
	}
	if err := all.Wait(); err != nil {
		return nil, err
	}
	answer := &durabletask.SkipGracefulOrchestrationTerminationsResponse{}
	for i, id := range ids {
		if left[i] {
			answer.UnterminatedInstanceIds = append(answer.UnterminatedInstanceIds, id)
		}
	}
	return answer, nil
}

// reasonAsOutput returns a reason as JSON, because clients parse outputs.
func reasonAsOutput(reason string) (history.Payload, error) {
	if err := history.ValidateReason(reason); err != nil {
		return nil, fmt.Errorf("%w: %w", api.ErrInvalid, err)
	}
	switch {
	case reason == "":
		return nil, nil
	case json.Valid([]byte(reason)):
		return history.Payload(reason), nil
	}
	return json.Marshal(reason)
}
