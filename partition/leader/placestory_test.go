package leader

import (
	"cmp"
	"strings"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
)

// queueOf reads QUEUE.KEY.PLACES, with ".refuse", ".evict" or ".evict-all" for a full key. Without PLACES, only the name
// is known. A "+" at the end stands for FreeWhileWaiting, and "^N" behind that for a priority.
func queueOf(text string) *history.QueueEntry {
	if text == "" {
		return nil
	}
	text, priority, _ := strings.Cut(text, "^")
	text, frees := strings.CutSuffix(text, "+")
	parts := strings.Split(text, ".")
	e := &history.QueueEntry{Queue: parts[0], Key: parts[1], Priority: number0(priority)}
	if len(parts) > 2 {
		e.Limits = &history.QueueLimits{PerKey: number(parts[2]), FreeWhileWaiting: frees}
	}
	if len(parts) > 3 {
		e.Limits.WhenFull = map[string]history.WhenFull{
			"refuse": history.FullRefuses, "evict": history.FullCancelsOldest, "evict-all": history.FullCancelsWithoutPlace,
		}[parts[3]]
	}
	return e
}

// setUpDeclared is the first episode of "declared", which is "seq" in queue q. Its input is its key.
func setUpDeclared(req contract.EpisodeRequest) history.Episode {
	input := req.Arrived[1].Body.(*history.ExecutionStarted).Input
	episode := history.Episode{Setup: &history.Setup{Queue: queueOf("q." + string(input) + ".1")}, Decided: []history.Event{
		{ID: 0, Body: &history.PatchApplied{Patch: contract.SetupPatch}},
		{ID: 1, Body: &history.ExecutionCompleted{Status: history.ContinuedAsNew, Result: input}},
	}}
	for i := 1; i < len(req.Arrived)-1; i++ {
		episode.Unrecorded = append(episode.Unrecorded, history.UnrecordedUpdate{Index: i})
	}
	return episode
}

// queuedChild calls a child with one activity, in the queue that its argument names. The input is the child's ID.
func queuedChild(s *seen, arg string) []history.Body {
	all := []history.Body{&history.SubOrchestrationInstanceCreated{Instance: history.InstanceID(s.input), Name: "seq:1", Queue: queueOf(arg)}}
	if s.ended[0] == nil {
		return all
	}
	result, end := outcomeOf(s.ended[0])
	if end == nil {
		end = done(result)
	}
	return append(all, end)
}

// stepAside gives up its place until an event comes. With the argument "anew" it then continues as new, once.
func stepAside(s *seen, arg string) []history.Body {
	if len(s.input) > 0 {
		return []history.Body{done("anew")}
	}
	all := []history.Body{&history.PlaceReleased{}}
	if s.awaits = len(s.raised) == 0; s.awaits {
		return all
	}
	s.took = 1
	if arg == "anew" {
		return append(all, &history.ExecutionCompleted{Status: history.ContinuedAsNew, Result: history.Payload("1")})
	}
	if all = append(all, &history.PlaceRequested{}); s.ended[1] == nil {
		return all
	}
	return append(all, done("back"))
}

// approval waits for an event, with a deadline of one minute. Then it calls an activity. The argument "busy" makes it call
// one during the wait, too.
func approval(s *seen, arg string) []history.Body {
	all := []history.Body{&history.TimerCreated{FireAt: cmp.Or(s.began[0], s.now).Add(time.Minute)}}
	if arg == "busy" {
		all = append(all, &history.TaskScheduled{Name: "step"})
	}
	if s.cancel != nil {
		return append(all, &history.ExecutionCompleted{Status: history.Canceled})
	}
	if s.awaits = len(s.raised) == 0 && s.ended[0] == nil; s.awaits {
		return all
	}
	s.took = len(s.raised)
	if all = append(all, &history.TaskScheduled{Name: "step"}); s.ended[int32(len(all)-1)] == nil {
		return all
	}
	result, end := outcomeOf(s.ended[int32(len(all)-1)])
	if end == nil {
		end = done(result)
	}
	return append(all, end)
}

// farGrant is the grant of a queue in another partition, for a run that has asked in message number ticket of its lane.
func farGrant(id, queue string, ticket int) history.Body {
	return &history.QueueMessage{
		Op: history.QueueGrant, Entry: *queueOf(queue), Ticket: history.Ticket{Run: history.ExecutionID("x-" + id), Number: uint64(ticket)},
	}
}
