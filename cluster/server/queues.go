package server

import (
	"context"
	"fmt"
	"strings"

	"github.com/reprise-run/reprise/api/reprisev1"
	"github.com/reprise-run/reprise/cluster/access"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/wire"
	"github.com/reprise-run/reprise/partition/leader"
)

// maxKeysPerPage bounds each list in the description of a queue or a limiter.
const maxKeysPerPage = 1000

// queueService shows and changes queues.
type queueService struct {
	reprisev1.UnimplementedQueueServiceServer
	backend Backend
}

// ListQueues returns all queues of the task hub.
func (s *queueService) ListQueues(ctx context.Context, _ *reprisev1.ListQueuesRequest) (*reprisev1.ListQueuesResponse, error) {
	hub, err := taskHub(ctx)
	if err != nil {
		return nil, err
	}
	all, err := s.backend.Queues(ctx, hub)
	answer := &reprisev1.ListQueuesResponse{}
	for _, q := range all {
		answer.Queues = append(answer.Queues, wire.FromQueue(q))
	}
	return answer, err
}

// GetQueue describes a queue.
func (s *queueService) GetQueue(ctx context.Context, m *reprisev1.GetQueueRequest) (*reprisev1.GetQueueResponse, error) {
	hub, err := taskHub(ctx)
	if err != nil {
		return nil, err
	}
	query := wire.QueueQuery(m)
	if query.Max, err = keysPerPage(m.GetMax()); err != nil {
		return nil, err
	}
	d, err := s.backend.Queue(ctx, hub, query)
	return wire.FromQueueDetail(d), err
}

// keysPerPage returns the size of the page that a request gets.
func keysPerPage(asked int64) (int, error) {
	if asked < 0 {
		return 0, fmt.Errorf("%w: a page of %d keys", leader.ErrInvalid, asked)
	}
	return int(min(asked, maxKeysPerPage)), nil
}

// ChangeQueue changes a queue or one of its keys.
func (s *queueService) ChangeQueue(ctx context.Context, m *reprisev1.ChangeQueueRequest) (*reprisev1.ChangeQueueResponse, error) {
	q, err := s.change(ctx, wire.QueueChange(m))
	return &reprisev1.ChangeQueueResponse{Queue: wire.FromQueue(q)}, err
}

// DeclareQueue replaces the limits of the code. Its answer lacks the queue, because a worker may not read.
func (s *queueService) DeclareQueue(ctx context.Context, m *reprisev1.DeclareQueueRequest) (*reprisev1.DeclareQueueResponse, error) {
	hub, err := taskHub(ctx)
	if err != nil {
		return nil, err
	}
	who, err := identityOrNew(ctx)
	if err != nil {
		return nil, err
	}
	d := history.QueueDeclaration{Queue: m.GetQueue(), Limits: *declaration(m).Declared, Release: m.GetRelease(), Again: m.GetAgain()}
	follows, err := s.backend.DeclareQueue(ctx, hub, d, who)
	return &reprisev1.DeclareQueueResponse{Follows: follows}, err
}

func declaration(m *reprisev1.DeclareQueueRequest) history.QueueChange {
	c := history.QueueChange{Queue: m.GetQueue(), Declared: wire.QueueLimits(m.GetLimits())}
	if c.Declared == nil {
		c.Declared = &history.QueueLimits{}
	}
	return c
}

func (s *queueService) change(ctx context.Context, c history.QueueChange) (history.QueueState, error) {
	hub, err := taskHub(ctx)
	if err != nil {
		return history.QueueState{}, err
	}
	who, err := identityOrNew(ctx)
	if err != nil {
		return history.QueueState{}, err
	}
	return s.backend.ChangeQueue(ctx, hub, c, who)
}

// subjectOfQueue says what a change does, for the audit log.
func subjectOfQueue(c history.QueueChange) access.Subject {
	var words changeWords
	if l := c.Declared; l != nil {
		words.add(true, "declare per-key=%d in-all=%d max-waiting=%d when-full=%v", l.PerKey, l.InAll, l.MaxWaiting, l.WhenFull)
	}
	words.add(c.Reset, "reset")
	addSetting(&words, "per-key", c.PerKey)
	addSetting(&words, "in-all", c.InAll)
	addSetting(&words, "max-waiting", c.MaxWaiting)
	words.add(c.Paused != nil && *c.Paused, "pause")
	words.add(c.Paused != nil && !*c.Paused, "resume")
	words.add(c.Delete, "delete")
	return access.Subject{Queue: c.Queue, Change: words.forKey(c.Key)}
}

// changeWords are the parts of a change, as the audit log has them.
type changeWords []string

func (w *changeWords) add(applies bool, format string, args ...any) {
	if applies {
		*w = append(*w, fmt.Sprintf(format, args...))
	}
}

func addSetting[T any](w *changeWords, name string, value *T) {
	if value != nil {
		w.add(true, "%s=%v", name, *value)
	}
}

// forKey returns the words, and the key if there is one. It comes last, because the log shortens long texts.
func (w changeWords) forKey(key *string) string {
	if key != nil {
		w.add(true, "key=%q", *key)
	}
	return strings.Join(w, " ")
}
