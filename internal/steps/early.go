package steps

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
)

// An early episode has seen a time that has passed, so a wait or a time limit that it starts ends early. It may lose one
// of slackParts parts of its length.
const slackParts = 1000

// Early runs the episode that follows the success of an attempt; see [contract.Invitation]. took is the time since the
// host got the attempt. It returns when the code yields, however long that takes.
func (h *Host) Early(ctx context.Context, task *contract.ActivityTask, result history.Payload, took time.Duration) contract.EarlyEpisode {
	id, to := task.Attempt, &task.Invitation
	// The invitation's clock lacks the time of its trip, so alone it can lie before what the activity has done.
	clock := max(to.Clock+int64(took), time.Now().UnixNano())
	early := contract.EarlyEpisode{From: to.Mark, Level: to.Level, Mark: h.marks.Add(1), Clock: clock}
	now := early.Time()
	episode, err := h.orchestrators.Episode(ctx, contract.EpisodeRequest{
		Key:  contract.ExecutionKey{Partition: id.Partition, Epoch: id.Fence.Epoch, Hub: id.Hub, Instance: id.Instance, Execution: id.Execution},
		Name: to.Name, Version: to.Version, Episodes: to.Episodes, FormatLevel: to.Level,
		Marks: contract.Marks{Expected: to.Mark, Next: early.Mark}, Tentative: true,
		Arrived: []history.Event{
			{ID: history.NoID, Time: now, Body: history.OrchestratorStarted{}},
			{ID: history.NoID, Time: now, Body: &history.TaskCompleted{TaskID: id.TaskID, Result: result}},
		},
	})
	switch {
	case errors.Is(err, contract.ErrNotKept):
		return contract.EarlyEpisode{}
	case err != nil: // the leader asks for the episode, and hears of the error then
		return contract.EarlyEpisode{From: to.Mark}
	}
	early.Slack = slackOf(episode.Decided, now)
	episode.Decided, early.PassesOn = withoutResult(episode.Decided, result)
	if early.Episode = history.EncodeEpisode(episode); early.Bytes() > contract.MaxEarlyBytes {
		return contract.EarlyEpisode{From: to.Mark}
	}
	return early
}

// slackOf returns how old an episode may be when the leader takes it.
func slackOf(decided []history.Event, now time.Time) time.Duration {
	slack := contract.MaxSlack
	for _, e := range decided {
		for _, span := range spansOf(e.Body, now) {
			if span > 0 {
				slack = min(slack, span/slackParts)
			}
		}
	}
	return slack
}

// spansOf returns the waits and time limits of a decision that count from the time which its episode has seen.
func spansOf(decision history.Body, now time.Time) [2]time.Duration {
	switch b := decision.(type) {
	case *history.TimerCreated:
		return [2]time.Duration{b.FireAt.Sub(now)}
	case *history.EntityOperationSignaled:
		return [2]time.Duration{b.ScheduledTime.Sub(now)}
	case *history.SubOrchestrationInstanceCreated:
		return [2]time.Duration{b.ScheduledStart.Sub(now), b.Timeout}
	case *history.TaskCancelRequested:
		return [2]time.Duration{b.Grace}
	case *history.TaskScheduled:
		if b.Options != nil {
			return [2]time.Duration{b.Options.ScheduleToStart, b.Options.ScheduleToClose}
		}
	}
	return [2]time.Duration{}
}

// withoutResult returns decisions without the payloads that equal a large result, and their indexes.
func withoutResult(decided []history.Event, result history.Payload) (_ []history.Event, passesOn []int) {
	if len(result) < contract.NamedBytes {
		return decided, nil
	}
	decided = slices.Clone(decided)
	for i, e := range decided {
		if !bytes.Equal(history.PayloadOf(e.Body), result) {
			continue
		}
		if body, ok := withPayload(e.Body, nil); ok {
			decided[i].Body, passesOn = body, append(passesOn, i)
		}
	}
	return decided, passesOn
}

// withPayload returns a copy of a body with another payload, if it is of a kind whose payload may be left out.
func withPayload(body history.Body, p history.Payload) (_ history.Body, ok bool) {
	switch b := body.(type) {
	case *history.TaskScheduled:
		b = new(*b)
		b.Input = p
		return b, true
	case *history.TaskCompleted:
		b = new(*b)
		b.Result = p
		return b, true
	case *history.SubOrchestrationInstanceCreated:
		b = new(*b)
		b.Input = p
		return b, true
	case *history.ExecutionCompleted:
		b = new(*b)
		b.Result = p
		return b, true
	}
	return body, false
}

// putPayload gives an event the payload that the other side has left out.
func putPayload(events []history.Event, index int, p history.Payload) error {
	ok := index >= 0 && index < len(events)
	if ok {
		events[index].Body, ok = withPayload(events[index].Body, p)
	}
	if !ok {
		return fmt.Errorf("event %d of %d has no place for a payload that was left out", index, len(events))
	}
	return nil
}

// earlyEpisode returns the early episode of a request.
func earlyEpisode(req *contract.EpisodeRequest) (history.Episode, error) {
	episode, err := decodeEpisode(req.Early.Episode)
	result := history.PayloadOf(req.Arrived[len(req.Arrived)-1].Body)
	for i := 0; err == nil && i < len(req.Early.PassesOn); i++ {
		err = putPayload(episode.Decided, req.Early.PassesOn[i], result)
	}
	return episode, err
}

// withoutSent returns the events of a request without the results that the host has sent.
func withoutSent(arrived []history.Event, sent []contract.SentResult) []history.Event {
	if len(sent) > 0 {
		arrived = slices.Clone(arrived)
	}
	for _, s := range sent {
		arrived[s.Index].Body, _ = withPayload(arrived[s.Index].Body, nil)
	}
	return arrived
}

// putResults undoes [withoutSent]. It returns false if the host no longer has all of them.
func (h *Host) putResults(arrived []history.Event, sent []contract.SentResult) (bool, error) {
	for _, s := range sent {
		var result history.Payload
		if h.ResultOf != nil {
			result = h.ResultOf(s.Attempt)
		}
		if result == nil {
			return false, nil
		}
		if err := putPayload(arrived, s.Index, result); err != nil {
			return false, err
		}
	}
	return true, nil
}
