package client

import (
	"cmp"
	"time"

	"google.golang.org/protobuf/proto"

	reprise "github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/api/reprisev1"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/internalapi"
)

// InQueue makes the orchestration wait for a place in the queue; see [reprise.Queue]. The start returns when the run stands
// in line. The instance is pending until it has a place. The start also tells the cluster the limits of the queue.
//
// An orchestrator that declares its queue takes no such option; see [reprise.Orchestrator.InQueue].
//
// If the queue refuses the start, the error is [reprise.ErrQueueFull] and [ErrRefused], and there is no instance.
func InQueue(q reprise.Queue, key string) StartOption {
	limits := q.Limits()
	return func(s *start) {
		s.queue, s.queueErr = &history.QueueEntry{Queue: q.Name(), Key: key, Limits: &limits}, q.Err()
	}
}

// InQueueNamed is like [InQueue] for a caller that does not know the limits. The error is [reprise.ErrNoQueue] if
// neither a program nor an operator has declared the queue; see [reprise.DeclareQueue].
func InQueueNamed(queue, key string) StartOption {
	return func(s *start) { s.queue, s.queueErr = &history.QueueEntry{Queue: queue, Key: key}, nil }
}

// WithPriority lets the run get its place before the waiting runs with a lower priority. It is from -100 to 100, and 0 by
// default. It needs [InQueue] or [InQueueNamed].
func WithPriority(priority int) StartOption {
	return func(s *start) { s.priority = priority }
}

// asDeclared gives a start the queue and the tags that its orchestrator declares for the input. It must be the last option.
func asDeclared(orchestrator, input any) StartOption {
	return func(s *start) {
		declared, err := internalapi.ApplyDeclaration(orchestrator, input, internalapi.Start{Queue: s.queue, Priority: s.priority, Tags: s.tags})
		if declared.Queue != s.queue {
			declared.Queue.Declared = true
		}
		s.queue, s.tags, s.queueErr = declared.Queue, declared.Tags, cmp.Or(err, s.queueErr)
	}
}

// checkQueue adds the priority to the queue of the start, and returns what is wrong with them.
func (s *start) checkQueue() error {
	if s.queueErr != nil {
		return s.queueErr
	}
	return cmp.Or(s.queue.SetPriority(s.priority), s.queue.Validate())
}

// startIn returns the start that a prepared request has, or nil.
func startIn(m proto.Message) *durabletask.CreateInstanceRequest {
	if send, ok := m.(*reprisev1.SendMessageRequest); ok {
		return send.GetStart()
	}
	start, _ := m.(*durabletask.CreateInstanceRequest)
	return start
}

// dateLimits notes in a request that is stored how old the limits of its queue are, if it has any.
func dateLimits(m proto.Message) {
	if q := startIn(m).GetQueue(); q.GetLimits() != nil {
		q.Prepared = time.Now().UnixNano()
	}
}
