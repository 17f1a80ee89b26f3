package partition

import (
	"encoding/binary"
	"fmt"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition/internal/rewind"
	"github.com/reprise-run/reprise/partition/internal/rows"
)

// The entry that rewinds a parent writes a row for each [history.ChildPoint]. The entry in which the parent asks for that
// child again moves the point into its message. So the child goes back once, and only if its new result is wanted.

func childPointKey(a Address, child history.InstanceID) []byte {
	return keptKey(binary.BigEndian.AppendUint64(rows.KeptPrefix(a, pointsGroup), rows.Hash(0, string(child))), 0)
}

// childPoints returns the points of the children that the rewind wants again.
func (w *rewinding) childPoints() map[history.InstanceID]*history.ChildPoint {
	wanted, points := make(map[history.InstanceID]*rewind.Decision), make(map[history.InstanceID]*history.ChildPoint)
	for _, d := range w.Past.Decisions {
		if b, ok := d.Body.(*history.SubOrchestrationInstanceCreated); ok && d.Reopened && !d.Void && w.RunsAgain(d) {
			wanted[b.Instance] = d
		}
	}
	for _, p := range w.Below {
		if d := wanted[p.Instance]; d != nil {
			p.Followed, points[p.Instance] = d.Followed, &p
		}
	}
	return points
}

// keepChildPoints writes the rows.
func (w *rewinding) keepChildPoints(inline int) error {
	points := w.childPoints()
	for _, p := range w.Below {
		if points[p.Instance] == nil {
			continue
		}
		e := history.Event{ID: history.NoID, Body: &history.ExecutionRewound{Execution: p.Execution}, Extra: history.Note{Point: points[p.Instance]}.Extra()}
		if err := keep(w, w.r, childPointKey(w.a, p.Instance), kept{Outcome: history.EncodeEvents([]history.Event{e})}, inline); err != nil {
			return err
		}
	}
	return nil
}

// readChildPoint returns the point that a child has yet to get, or nil.
func readChildPoint(s Reader, a Address, r *Record, child history.InstanceID) (*history.ChildPoint, error) {
	if r.Kept == 0 {
		return nil, nil
	}
	k, err := readKept(s, childPointKey(a, child))
	if k == nil || err != nil {
		return nil, err
	}
	e, err := rows.DecodeEvent(k.Outcome)
	if err != nil {
		return nil, err
	}
	note, err := e.Note()
	return note.Point, err
}

// takeChildPoint is [readChildPoint] for the start of a child, and deletes the row.
func takeChildPoint(s Store, a Address, r *Record, child history.InstanceID, fx *Effects) (*history.ChildPoint, error) {
	if fx.again == nil { // it is a new child
		return nil, nil
	}
	p, err := readChildPoint(s, a, r, child)
	if p == nil || err != nil {
		return nil, err
	}
	return p, deleteKept(s, r, childPointKey(a, child))
}

// RefusePoint returns the messages by which a child tells its parent that it cannot go back after all. The first one
// suspends the parent, because its code would use the old result, or take a failure for a reason to act in another way. If
// problem is nil, the child is gone, and the second one says that its outcome is unknown.
func RefusePoint(a Address, start *history.ExecutionStarted, problem error) []OutboxMessage {
	p, text := start.Parent, fmt.Sprintf("its sub-orchestration %q could not go back", a.ID)
	tell := func(body history.Body) OutboxMessage {
		return OutboxMessage{Hub: a.Hub, From: a.ID, FromExecution: start.ExecutionID, To: p.Instance, ToExecution: p.Execution, Event: history.Event{ID: history.NoID, Body: body}}
	}
	if problem == nil {
		failure := &history.Failure{Type: history.FailureOutcomeUnknown, MayHaveActed: true, NonRetriable: true, Message: text + ", because it is gone"}
		return []OutboxMessage{
			tell(&history.ExecutionSuspended{Reason: failure.Message + "; after a resume, that step fails"}),
			tell(&history.SubOrchestrationInstanceFailed{TaskID: p.TaskID, Failure: failure}),
		}
	}
	text += "; rewind that one with --with-parents before you resume, or its old steps count; "
	return []OutboxMessage{tell(&history.ExecutionSuspended{Reason: text + history.Shorten(problem.Error(), 500)})}
}
