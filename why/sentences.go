package why

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/reason"
	"github.com/reprise-run/reprise/internal/rewindways"
)

// atRest is the answer for an instance that waits for nothing.
func atRest(a advisor, f Facts) Answer {
	switch {
	case a.id.IsEntity():
		return Answer{Sentences: []string{fmt.Sprintf("%s has nothing to do, and is not locked.", a.id)}}
	case f.Status == history.Failed && f.Failure != nil:
		return a.onFailed(f)
	}
	ended := fmt.Sprintf("%s has ended: %v.", a.id, f.Status)
	if f.Status == history.Canceled && f.Failure != nil {
		if f.Failure.Message == history.EncryptedText {
			return Answer{Sentences: []string{ended, "If a reason was given, its status shows that to those who have the key."}}
		}
		return Answer{Sentences: []string{ended, fmt.Sprintf("The reason is %q.", history.BriefReason(history.JoinLines(f.Failure.Message)))}}
	}
	if f.Canceling {
		return Answer{Sentences: []string{ended, "It was canceled, but its code has returned success anyway."}}
	}
	return Answer{Sentences: []string{ended}}
}

// onCompleted is the advice for a run whose result may be wrong.
func (a advisor) onCompleted(f Facts) []Advice {
	if f.Status != history.Completed || a.id.IsEntity() {
		return nil
	}
	return []Advice{{"If its result is wrong, deploy a fix, and rewind it to the step that was wrong. See first what would run",
		a.command("rewind", []string{string(a.id)}, "--from", "STEP", "--dry-run")}}
}

// aboutSkipped names the events and updates that an instance has skipped last. A valid one may have followed, so it
// does not ask for one.
func aboutSkipped(id history.InstanceID, all []history.Untaken) (sentences []string) {
	for _, u := range all {
		if reason := u.Skipped; reason != "" {
			u.Skipped = ""
			sentences = append(sentences, fmt.Sprintf("%s has skipped %s: %q.", id, u, reason))
		}
	}
	return sentences
}

// aboutReplaced names the newest event that the replaced runs of an instance have not taken, and counts them all.
func aboutReplaced(id history.InstanceID, all []history.Untaken) []string {
	var n int64
	var newest history.Untaken
	for _, u := range all {
		if !u.Replaced {
			continue
		}
		if n += max(u.More, 1); u.More == 0 {
			newest, newest.Replaced = u, false
		}
	}
	if n == 0 {
		return nil
	}
	return []string{fmt.Sprintf("Replaced runs of %s have left %d of their events untaken, such as %s. No run gets them.", id, n, newest)}
}

// aboutDropped says that an instance has missed events.
func aboutDropped(hub history.TaskHub, id history.InstanceID, f Facts) []string {
	if !f.HasDroppedEvents {
		return nil
	}
	return []string{rewindways.DroppedText(hub, id)}
}

// aboutChecks names the steps that a person must check.
func aboutChecks(id history.InstanceID, f Facts) []string {
	if len(f.ToCheck) == 0 {
		return nil
	}
	steps := slices.Clone(f.ToCheck)
	for i, step := range steps {
		if step.TaskID != history.NoID {
			steps[i].Step += fmt.Sprintf(" (task %d)", step.TaskID)
		}
	}
	all := []string{fmt.Sprintf("Check what %s has done: %s.", id, history.DescribeSteps(steps))}
	if f.KeptForCheck {
		all = append(all, fmt.Sprintf("Retention keeps %s until you dismiss these steps.", id))
	}
	return all
}

// aboutCancel says that a waiting instance was canceled, or will be.
func aboutCancel(l Link, f Facts) []string {
	inQueue := l.Cause.Kind == history.WaitsForQueue
	switch {
	case f.Canceling && inQueue:
		return []string{fmt.Sprintf("%s was canceled, but its code needs the place to clean up and end.", l.Instance)}
	case f.Canceling:
		return []string{fmt.Sprintf("%s was canceled, but its code has not ended yet.", l.Instance)}
	case inQueue && !f.Deadline.IsZero():
		return []string{fmt.Sprintf("%s is canceled at its deadline, %s, even if it still waits for the place.", l.Instance, moment(f.Deadline))}
	}
	return nil
}

// aboutUntaken names the oldest event that an instance has not taken, and counts the others.
func aboutUntaken(all []history.Untaken) []string {
	var n int64
	for _, u := range all {
		if u.Skipped == "" && !u.Replaced {
			n += max(u.More, 1)
		}
	}
	if n == 0 || all[0].More > 0 || all[0].Skipped != "" { // none is listed
		return nil
	}
	what := all[0].String()
	if n > 1 {
		what += fmt.Sprintf(", and %d more", n-1)
	}
	return []string{fmt.Sprintf("This has arrived, but its code has not taken it: %s.", what)}
}

// hasFullStream reports whether a stream was full, which a rewind does not change.
func hasFullStream(f *history.Failure) bool {
	for one := range f.All() {
		if one.Type == history.FailureStreamFull {
			return true
		}
	}
	return false
}

// sentences describes a trail for people. last has the facts about its last instance.
func sentences(t trail, last Facts) []string {
	var all []string
	for _, l := range t.links {
		all = append(all, sentence(l))
	}
	end := t.last().Cause
	all = append(all, details(end, last)...)
	if t.cycle {
		var names []string
		for _, l := range t.inCycle() {
			names = append(names, string(l.Instance))
		}
		all = append(all, fmt.Sprintf("This is a cycle: %s → %s. Each one waits for the next.", strings.Join(names, " → "), t.back))
	}
	all = append(all, aboutDeadlock(t)...)
	return all
}

// maxOtherWaits is how many other waits of an instance an answer names.
const maxOtherWaits = 3

// otherWaits lists for what else the orchestrations of a trail wait. It names one wait of each kind first, so
// that a fan-out does not hide an event.
func otherWaits(t trail, facts map[history.InstanceID]Facts) (all []string) {
	for _, l := range t.links {
		if l.Others == 0 || stopsCode(l.Cause) || l.Instance.IsEntity() {
			continue
		}
		var first, further, updates []string
		others := l.Others
		kinds := map[history.WaitKind]bool{l.Cause.Kind: true}
		for _, c := range facts[l.Instance].Causes {
			switch {
			case c.Kind == history.WaitsForUpdate && l.Cause.Kind != c.Kind:
				updates, others = append(updates, c.String()), others-max(c.More, 1)
			case c.More > 0 || sameWait(Link{Instance: l.Instance, Cause: c}, l):
			case kinds[c.Kind]:
				further = append(further, c.String())
			default:
				first, kinds[c.Kind] = append(first, c.String()), true
			}
		}
		named := slices.Concat(first, further)
		named = named[:min(len(named), max(len(first), maxOtherWaits))]
		if more := others - int64(len(named)); more > 0 {
			named = append(named, fmt.Sprintf("%d more", more))
		}
		if len(named) > 0 {
			all = append(all, fmt.Sprintf("%s also waits for: %s.", l.Instance, strings.Join(named, "; ")))
		}
		if len(updates) > 0 {
			all = append(all, fmt.Sprintf("Meanwhile, %s accepts: %s.", l.Instance, strings.Join(updates, "; ")))
		}
	}
	return all
}

// inCycle returns the links that wait for each other.
func (t trail) inCycle() []Link {
	return t.links[slices.IndexFunc(t.links, func(l Link) bool { return l.Instance == t.back }):]
}

// sentence says what an instance waits for.
func sentence(l Link) string {
	c := l.Cause
	what := c.String()
	switch c.Kind {
	case history.WaitsForUnlock:
		return fmt.Sprintf("%s is locked by %s.", l.Instance, c.Target)
	case history.WaitsForMessage:
		return fmt.Sprintf("%s does not hold it up: %s. A message between the two is on its way.", l.Instance, c.Reason)
	case history.WaitsForLeader:
		return fmt.Sprintf("%s is in partition %s, which has no leader: %s.", l.Instance, c.Target, c.Reason)
	case history.WaitsForResume:
		who := string(l.Instance) + " has been suspended" + since(c.Since)
		if c.Subject != "" {
			who += ", with its ancestor " + c.Subject
		}
		if c.Reason == "" {
			return who + "."
		}
		return fmt.Sprintf("%s: %q.", who, c.Reason)
	case history.WaitsForTurn:
		if codeOf(c) == reason.WorkerCutOff {
			return fmt.Sprintf("%s cannot finish its turn: %s.", l.Instance, c.Reason)
		}
		if waitsInWorker(c) {
			return fmt.Sprintf("%s has been waiting%s for worker %q to run its next turn.", l.Instance, since(c.Began), c.Worker)
		}
		if c.State == history.TurnQueued {
			break
		}
		if c.Began.IsZero() {
			return fmt.Sprintf("%s is running: it works on %s.", l.Instance, c.Reason)
		}
		if codeOf(c) == reason.WorkersSilent {
			return fmt.Sprintf("%s has been waiting%s: %s.", l.Instance, since(c.Began), reason.WorkersSilent.Text())
		}
		return fmt.Sprintf("%s is busy: its code has been running%s.", l.Instance, since(c.Began))
	case history.WaitsForQueue:
		what = fmt.Sprintf("a place in queue %q", c.Target)
		if p := c.Position(); p.Number == 0 { // or the next sentence has the key
			what += forKey(p.Key)
		}
	case history.WaitsForLock:
		what = "the lock of " + c.Target
	case history.WaitsForActivity:
		if what = fmt.Sprintf("activity %q", c.Target); c.State != history.CodeBacksOff {
			what += fmt.Sprintf(" (task %d)", *c.Task)
		}
	case history.WaitsForCode:
		if codeOf(c) == reason.PanickedInReplay {
			return fmt.Sprintf("%s has been parked%s: %s.", l.Instance, since(c.Since), reason.ReadPanic(c.Reason))
		}
		if c.Name == "" {
			what = "code that can continue it"
		}
	}
	return fmt.Sprintf("%s has been waiting%s for %s.", l.Instance, since(c.Since), what)
}

// details says why the last cause of a trail does not end.
func details(c history.Cause, f Facts) (all []string) {
	switch c.Kind {
	case history.WaitsForCode:
		if all = aboutParked(c.WithCode()); codeOf(c) != reason.PanickedInReplay { // or the first sentence has the reason
			all = slices.Insert(all, 0, "It is parked: "+c.Reason+".")
		}
	case history.WaitsForQueue:
		all = aboutPlace(c)
	case history.WaitsForEvent, history.WaitsForUpdate: // perhaps the sender has the wrong name
		all = aboutUntaken(f.Untaken)
	case history.WaitsForActivity:
		if c.AwaitsResult() {
			return []string{fmt.Sprintf("It has got a result from outside that does not fit: %q.", c.LastFailure), "The activity does not run again."}
		}
		if strings.HasPrefix(c.LastFailure, history.FailureNoKey) { // it begins with the type
			all = append(all, "Its function was not called: "+strings.TrimPrefix(c.LastFailure, history.FailureNoKey+": ")+".")
		} else if c.LastFailure != "" {
			all = append(all, fmt.Sprintf("Attempt %d failed: %q.", c.Attempt-1, c.LastFailure))
		}
		switch {
		case c.Lost && c.LastFailure == "" && (c.OnWorker || c.OnGoWorker):
			all = append(all, "An earlier run was lost with a worker, a node or a leader, or had no clear outcome before a rewind. It may have had its effect, and does not count as an attempt.")
		case c.Lost && c.LastFailure == "":
			all = append(all, "An earlier run was lost with a node or a leader, or had no clear outcome before a rewind. It may have had its effect, and does not count as an attempt.")
		case c.Lost: // by a panic, a timeout or a crash; the row does not say which
			all = append(all, "An earlier attempt has no clear outcome, so it may have had its effect.")
		}
		all = append(all, fmt.Sprintf("Attempt %d %s.", c.Attempt, attempt(c)))
		if c.Overdue > 0 {
			all = append(all, fmt.Sprintf("Functions that ignore the end of their context take %d of its slots.", c.Overdue))
		}
	}
	if (c.Kind == history.WaitsForCode || c.Kind == history.WaitsForResume) && c.Target != "" {
		all = append(all, fmt.Sprintf("Until it goes on, it refuses event %q: its code has looked for the last one, and may be about to end.", c.Target))
	}
	return append(all, aboutWorkers(c, f)...)
}

// aboutParked explains the reasons whose stored text is hard to read.
func aboutParked(c history.Cause) []string {
	switch reason.Code(c.Code) {
	case reason.Mismatch:
		return []string{"The code no longer asks for the steps that this run has recorded. Usually a deployment has changed it."}
	case reason.PanickedInReplay:
		return []string{"That was in a replay, at a place that the run had passed before. Usually a deployment has changed the code."}
	case reason.OtherOrder:
		return []string{"The code asks for its steps in another order than this run has recorded, or with other inputs."}
	case reason.UnknownField:
		if missing, _ := readDropping(c); missing != "" {
			return []string{fmt.Sprintf("The stored data has the field %q, and the type in the running code has %q instead. No data is lost.", c.Subject, missing)}
		}
		return []string{fmt.Sprintf("The stored data has the field %q, but the type in the running code does not. No data is lost.", c.Subject)}
	}
	return nil
}

// HasFailed returns the first sentence of the answer for an orchestration that has failed.
func HasFailed(id history.InstanceID, failure *history.Failure) string {
	return fmt.Sprintf("%s has failed: %q.", id, history.BriefReason(history.JoinLines(failure.Message)))
}

// failed says how an orchestration has failed, and names the first activity that caused it.
func failed(id history.InstanceID, failure *history.Failure) []string {
	all := []string{HasFailed(id, failure)}
	for f := range failure.All() {
		if a := f.Activity; a != nil {
			return append(all, fmt.Sprintf("The error comes from activity %q (task %d) of %s.", a.Name, a.TaskID, a.Instance))
		}
	}
	return all
}

// attempt says where the present attempt of an activity is.
func attempt(c history.Cause) string {
	switch {
	case c.State == history.ActivityRunning && c.Reason != "":
		return "has begun, but " + c.Reason
	case c.State == history.ActivityRunning && c.Node != "":
		return "has been running on " + c.Place() + since(c.Began)
	case c.State == history.ActivityRunning:
		return "has been running" + since(c.Began)
	case c.State == history.ActivityBacksOff, c.State == history.CodeBacksOff:
		return "begins after a back-off, at " + moment(c.Until)
	case c.AwaitsRepair():
		return "does not begin: " + c.Reason
	case c.State == history.ActivityHeld:
		return fmt.Sprintf("does not begin before %s: %s", moment(c.Until), c.Reason)
	case c.State == history.ActivityNeedsPermit:
		return aboutPermit(c)
	case c.State == history.ActivitySuspect:
		return "has not begun: " + c.Reason
	case c.State == history.ActivityCanceled:
		return "was canceled, and has until " + moment(c.Until) + " to report its outcome"
	case c.State == history.ActivityByToken:
		return "has handed its work to another system, which has not reported the result"
	case c.Reason != "":
		return "is queued, because " + c.Reason
	}
	return "is about to begin"
}

func since(t time.Time) string {
	if t.IsZero() {
		return ""
	}
	return " since " + moment(t)
}

func moment(t time.Time) string { return t.UTC().Format(time.RFC3339) }
