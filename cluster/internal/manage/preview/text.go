package preview

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/actions"
)

// Of returns the preview of a change for which the forecast has all facts. [Purge], [Rewind] and [Anew] need more.
func Of(c history.Change, f api.Forecast) history.Preview {
	var s consequences
	switch c.Action {
	case history.Cancel:
		s.ofCancel(f)
	case history.Terminate:
		s.ofTerminate(f.Instance, c.Recursive)
	case history.Raise:
		s.ofRaise(f, c)
	case history.Suspend:
		s.ofSuspend(f.Instance, c.Recursive)
	case history.Resume:
		s.ofResume(f.Instance)
	case history.LetFail:
		s.ofLetFail(f.Instance)
	case history.RetryNow:
		s.ofRetry(f)
	}
	return history.Preview{Consequences: s}
}

// Fits is [history.Change.Fits], but also true for a rewind that has a plan or gives decisions to a running instance,
// and for a suspension that adds to those that the instance has.
func Fits(c history.Change, f api.Forecast) bool {
	return c.Fits(f.Instance.Status) || c.Action == history.Rewind && (f.Rewind.Plan != nil || claims(f)) || addsSuspension(c, f.Instance)
}

// Refusal says why the instance does not allow a change, or why it would change nothing. Empty: it is possible.
func Refusal(c history.Change, f api.Forecast) string {
	switch text := BatchRefusal(c, f.Instance); {
	case text != "":
		return strings.TrimSuffix(Sentences(text), ".") // it ends with a command
	case !Fits(c, f):
		return statusRefusal(c.Action, f.Instance.Status)
	case c.Action == history.Cancel && !f.Instance.CancelRequested.IsZero():
		return "It was asked to end already. Terminate it if it does not end."
	case c.Action == history.LetFail && !mayLetFail(f.Instance):
		return "It is not parked for a panic, or for the nondeterminism error of an SDK."
	case c.Action == history.Resume && holderAbove(f.Instance) != "" && !suspendedItself(f.Instance):
		return fmt.Sprintf("It is suspended with its ancestor %q. Resume that.", holderAbove(f.Instance))
	case c.Action == history.Fork && f.Instance.OnWorker:
		return Sentences(OnWorker)
	case f.Obstacle != "":
		return Sentences(f.Obstacle)
	}
	return ""
}

// OnWorker says why a run of an SDK cannot be forked.
const OnWorker = "it runs on a worker, and SDKs derive IDs in the history from the instance ID; restart it under a new ID instead"

// statusRefusal says why an action does not fit a status.
func statusRefusal(action history.Action, status history.Status) string {
	word := strings.ToLower(status.String())
	it := "It is " + word
	switch status {
	case history.Completed, history.Failed:
		it = "It has " + word
	case history.Canceled, history.Terminated:
		it = "It was " + word
	}
	return it + cmp.Or(actions.Of(action).Unfit, " already.")
}

// Sentences turns the text of an error into sentences.
func Sentences(text string) string {
	parts := strings.Split(text, "; ")
	for i, p := range parts {
		if p != "" && 'a' <= p[0] && p[0] <= 'z' {
			parts[i] = strings.ToUpper(p[:1]) + p[1:]
		}
	}
	return strings.Join(parts, ". ") + "."
}

// consequences are the sentences of a preview.
type consequences []string

func (s *consequences) add(format string, args ...any) { *s = append(*s, fmt.Sprintf(format, args...)) }

// count adds a sentence about n things, unless there are none. many has a %d.
func (s *consequences) count(n int, one, many string) {
	switch {
	case n == 1:
		*s = append(*s, one)
	case n > 1:
		s.add(many, n)
	}
}

// awaitedOf counts the things of one kind for which an instance waits.
func awaitedOf(in api.Instance, kind history.WaitKind) (n int) {
	for _, c := range in.Causes {
		if c.Kind == kind {
			n += int(max(c.More, 1))
		}
	}
	return n
}

func (s *consequences) ofCancel(f api.Forecast) {
	in := f.Instance
	if !f.Begun {
		s.add("It has not begun, so it ends at once as Canceled.")
	} else {
		s.add("Its code is asked to end, and can clean up first.")
		s.ifHeld(in, "the request")
		s.count(awaitedOf(in, history.WaitsForActivity),
			"1 pending activity is canceled, unless the code shields it.", "%d pending activities are canceled, unless the code shields them.")
		s.count(awaitedOf(in, history.WaitsForChild),
			"1 sub-orchestration is canceled, unless the code shields it.", "%d sub-orchestrations are canceled, unless the code shields them.")
	}
	s.ifChild(in, "Its parent %q is told how it has ended.")
}

func (s *consequences) ofTerminate(in api.Instance, recursive bool) {
	s.add("It ends at once as Terminated. Its code cannot clean up or undo anything.")
	s.count(awaitedOf(in, history.WaitsForActivity),
		"1 pending activity is given up. An attempt that runs may still have its effect.",
		"%d pending activities are given up. Attempts that run may still have their effect.")
	s.count(awaitedOf(in, history.WaitsForEntity), "1 call of an entity may still run.", "%d calls of entities may still run.")
	if recursive {
		s.count(awaitedOf(in, history.WaitsForChild),
			"1 sub-orchestration is terminated, with all below it.", "%d sub-orchestrations are terminated, with all below them.")
	} else {
		s.childrenRunOn(in)
		if awaitedOf(in, history.WaitsForChild) > 0 && (in.SuspendsChildren || holderAbove(in) != "") {
			s.add("Those that are suspended with it are resumed.")
		}
	}
	switch {
	case awaitedOf(in, history.WaitsForLock) > 0:
		s.add("It stops waiting for a lock, and releases those that it has.")
	case len(in.Sections) > 0:
		s.add("Its locks are released. What its critical section has changed so far stays changed.")
	}
	s.ifChild(in, "Its parent %q is told that it was terminated.")
}

func (s *consequences) ofRaise(f api.Forecast, c history.Change) {
	switch {
	case c.Event == "":
		s.add("The event is kept until the code waits for its name.")
	case f.Instance.OnWorker:
		s.add("Its worker gets the event %q. Workers do not tell which events they await, so check the name.", c.Event)
	case f.Awaited:
		s.add("Its code waits for the event %q, and gets it.", c.Event)
	default:
		s.add("Its code does not wait for the event %q now. The event is kept until it does.", c.Event)
	}
	for _, cause := range f.Instance.Causes {
		if !f.Awaited && cause.Kind == history.WaitsForEvent && cause.More == 0 {
			s.add("It waits for the event %q.", cause.Target)
		}
	}
	s.ifHeld(f.Instance, "the event")
	if c.Data == nil {
		s.add("If the event has no data, code that expects data skips it.")
	}
	s.add("Code skips data of the wrong type, but may fail with Microsoft's SDKs. A rewind does not take the event back.")
}

func (s *consequences) ofRetry(f api.Forecast) {
	a, when := f.Activity, "now"
	if a.AwaitsResult() {
		s.add("The result that %q has got is checked again. The activity does not run.", a.Target)
		return
	}
	if a.AwaitsRepair() {
		s.add("Attempt %d of %q begins now. If it keeps failing, it waits again after %d attempts.", a.Attempt, a.Target, history.DefaultAttempts)
		s.add("An earlier attempt may have had its effect. All attempts have the same idempotency key.")
		return
	}
	if a.State == history.ActivityHeld {
		s.add("The quarantine of %q ends, and its next attempt runs apart from other suspects. That uses up no attempt.", a.Target)
		s.add("If the cause is still there, processes end again until it is quarantined again.")
		return
	}
	switch {
	case f.Instance.Status == history.Suspended:
		when = "when the orchestration is resumed"
	case a.State == history.ActivityUnbound:
		when = "when a node can run it"
	}
	s.add("Attempt %d of %q begins %s. Its back-off would have lasted until %s.", a.Attempt, a.Target, when, a.Until.UTC().Format(time.RFC3339))
	s.add("It counts as one of the attempts that the retry policy allows.")
	if a.Lost {
		s.add("An earlier attempt may have had its effect. All attempts have the same idempotency key.")
	}
}

func (s *consequences) childrenRunOn(in api.Instance) {
	s.count(awaitedOf(in, history.WaitsForChild), "1 sub-orchestration runs on.", "%d sub-orchestrations run on.")
}

// ifHeld says that the code cannot take a message now, if that is so.
func (s *consequences) ifHeld(in api.Instance, message string) {
	switch {
	case in.Status == history.Suspended:
		s.add("It is suspended, so %s waits until it is resumed.", message)
	case in.Parked != "":
		s.add("It is parked, so %s waits until its code can run again.", message)
	}
}

// ifChild adds a sentence about the parent, if there is one. format has a %q.
func (s *consequences) ifChild(in api.Instance, format string) {
	if in.Parent != nil {
		s.add(format, in.Parent.Instance)
	}
}
