package leader

import (
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition"
)

// An episode need not record every update that it was given: the orchestrator may refuse one, and
// the orchestration may end before it takes one.

// validUnrecorded reports whether the episode of a job leaves out nothing but updates that it
// was given, in their order. An update without a failure may be left out only behind the end.
// A pause, and a turn that sets its run up, may leave out any message that the code has not reached.
func validUnrecorded(j *job) bool {
	last, end := -1, j.episode.Completion()
	stopsEarly := j.episode.Paused() || j.setsUp()
	for _, u := range j.episode.Unrecorded {
		if u.Index <= last || u.Index >= len(j.messages) {
			return false
		}
		switch kind := j.messages[u.Index].Event.Body.Kind(); {
		case kind == history.KindExecutionStarted || kind == history.KindOrchestratorStarted:
			return false
		case u.Failure == nil && stopsEarly: // the code has not reached it
		case u.Failure == nil && kind == history.KindEventRaised && end != nil && (end.Status == history.ContinuedAsNew || end.Status == history.Completed && last >= 0): // it stays behind an update
		case kind != history.KindUpdateRequested || u.Failure == nil && end == nil:
			return false
		}
		last = u.Index
	}
	return true
}

// answerRefusedUpdates takes the updates out of a job that its episode does not record. It
// answers those that the orchestrator refused. Those behind the end of the execution wait for
// the next one. It returns true if the episode has nothing else to record.
func (ep *episodes) answerRefusedUpdates(in *loadedInstance, j *job) (nothing bool, err error) {
	if len(j.episode.Unrecorded) == 0 {
		return false, nil
	}
	nothing = j.episode.Empty(j.request.Arrived)
	var taken, later []*message
	next := 0
	for i, m := range j.messages {
		if next == len(j.episode.Unrecorded) || j.episode.Unrecorded[next].Index != i {
			taken = append(taken, m)
			continue
		}
		failure := j.episode.Unrecorded[next].Failure
		next++
		if failure == nil {
			later = append(later, m)
			continue
		}
		reply, err := partition.RefuseUpdate(&ep.state, in.addr, in.record, &m.InboxMessage, failure)
		if err != nil {
			return false, err
		}
		ep.tellReply(in, reply, true)
		if m.request != nil {
			ep.answers.acceptUpdate(m.request, in)
			m.request = nil
		}
		if err := ep.freeUnhandled(in, reply); err != nil {
			return false, err
		}
	}
	if len(later) > 0 && j.episode.Paused() {
		in.maxMessages = len(taken) // or each turn would read and send the whole backlog, and take one message
	}
	j.messages = taken
	in.messages = append(later, in.messages...)
	if nothing {
		ep.countTurn()
		in.hasUnstored, in.unstoredBytes = false, 0
		err = partition.SaveRecord(&ep.state, in.addr, in.record)
	}
	return nothing, err
}

// freeUnhandled frees the message ID of a refused update if no code was there to take it.
func (ep *episodes) freeUnhandled(in *loadedInstance, refusal *history.UpdateCompleted) error {
	if f := refusal.Failure; f == nil || f.Type != history.FailureNoHandler && f.Type != history.FailureEnded {
		return nil
	}
	u := &history.UpdateRequested{Request: refusal.Request, Sent: refusal.Sent}
	return partition.FreeMessageID(&ep.state, in.addr, u, codeUnhandled, false, ep.now.Add(maxAheadOfClock))
}

// refusalBytes bounds the refusals of one episode in its entry. Beyond it, a refusal has only
// its code and the beginning of its text.
const refusalBytes = 8 << 20

// shortenRefusals makes refusals small enough for one entry. Thousands of updates may have
// waited for code that panics at each of them.
func shortenRefusals(all []history.UnrecordedUpdate) {
	room := refusalBytes
	for i, u := range all {
		f := u.Failure
		if room -= f.Bytes(); f == nil || room >= 0 {
			continue
		}
		all[i].Failure = &history.Failure{Type: history.BriefReason(f.Type), Message: history.BriefReason(f.Message), NonRetriable: f.NonRetriable}
		if len(f.Code) <= history.MaxNameBytes {
			all[i].Failure.Code = f.Code
		}
	}
}
