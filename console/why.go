package console

import (
	"context"
	"fmt"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/shell"
	"github.com/reprise-run/reprise/why"
)

// explanation says in one sentence of links why an instance does not move.
type explanation struct {
	Sentence []phrase
	// Urgent is set if the cause is more than ordinary waiting.
	Urgent bool
	Advice []why.Advice
	// Remedy leads to the action that helps, if the console has one.
	Remedy *link
	// Plan has the steps that are not settled after a rewind; nil if it waits for something else.
	Plan *planTable
}

// phrase is a text, a link or a time.
type phrase struct {
	link
	Time time.Time
}

// explain explains the instance of a view. It returns nil if that waits for nothing.
func explain(ctx context.Context, v *visit) (*explanation, error) {
	answer, err := v.client.Why(ctx, v.id())
	if err != nil || len(answer.Chain) == 0 {
		return nil, err
	}
	last := answer.Chain[len(answer.Chain)-1]
	e := &explanation{Advice: answer.Advice, Remedy: remedy(v, last), Urgent: answer.Cycle || urgent(last.Cause)}
	for i, l := range answer.Chain {
		e.addCause(v, l.Cause, i == 0)
	}
	e.addDetails(v, last.Cause)
	if last.Cause.Kind == history.WaitsForDecision && answer.Plan != nil {
		e.Plan, e.Remedy = tableOf(v.rewindDialog(last.Instance), answer.Plan), nil
	}
	if answer.Cycle {
		e.say(". This is a cycle: each one waits for the next")
	}
	e.say(".")
	return e, nil
}

// Command returns the command of an advice, for a shell.
func (*explanation) Command(a why.Advice) string { return shell.Join(a.Command) }

func (e *explanation) say(format string, args ...any) {
	e.Sentence = append(e.Sentence, phrase{link: link{Text: fmt.Sprintf(format, args...)}})
}

// sayTime says words and a time, if that is known.
func (e *explanation) sayTime(words string, t time.Time) {
	if !t.IsZero() {
		e.Sentence = append(e.Sentence, phrase{link: link{Text: words}}, phrase{Time: t})
	}
}

func (e *explanation) addCause(v *visit, c history.Cause, first bool) {
	words, linked := beforeInstance(c)
	switch {
	case c.Kind == history.WaitsForUnlock && first:
		e.say("Locked by ")
	case c.Kind == history.WaitsForUnlock:
		e.say(", locked by ")
	case first:
		e.say("Waiting")
		e.sayTime(" since ", c.Since)
		e.say(" for ")
	default:
		e.say(", which is waiting for ")
	}
	if c.Kind == history.WaitsForQueue {
		e.addPlace(v, c)
		return
	}
	if !linked {
		e.say("%s", awaited(c))
		return
	}
	e.say("%s", words)
	e.Sentence = append(e.Sentence, phrase{link: link{c.Target, v.Of(history.InstanceID(c.Target))}})
}

// beforeInstance returns the words before the target of a cause, if that is an instance.
func beforeInstance(c history.Cause) (words string, is bool) {
	switch c.Kind {
	case history.WaitsForChild:
		return "its child ", true
	case history.WaitsForEntity:
		return fmt.Sprintf("“%s” of ", c.Name), true
	case history.WaitsForLock, history.WaitsForUnlock:
		return "", true
	}
	return "room in ", c.Kind == history.WaitsForCapacity && c.Target != ""
}

// awaited names briefly what an instance waits for.
func awaited(c history.Cause) string {
	switch words, linked := beforeInstance(c); {
	case linked:
		return words + c.Target
	case c.Kind == history.WaitsForEvent && c.OnWorker:
		return "an event, probably"
	case c.State == history.PlaceFreed:
		return fmt.Sprintf("%v “%s”, without a place in its queue", c.Kind, c.Target)
	case c.Kind == history.WaitsForEvent, c.Kind == history.WaitsForUpdate, c.Kind == history.WaitsForActivity:
		return fmt.Sprintf("%v “%s”", c.Kind, c.Target)
	case c.Kind == history.WaitsForQueue:
		return fmt.Sprintf("a place in queue “%s”", c.Target)
	case c.Kind == history.WaitsForTimer && (c.State == history.CodeBacksOff || c.State == history.WorkFinishes):
		return c.Reason
	case c.Kind == history.WaitsForTimer && c.State == history.StepRunsOn:
		return c.Reason + " to return, or for the end of the grace"
	case c.Kind == history.WaitsForTimer:
		return "a timer"
	case c.Kind == history.WaitsForResume && c.Subject != "":
		return "somebody to resume its ancestor " + c.Subject
	case c.Kind == history.WaitsForResume:
		return "somebody to resume it"
	case c.Kind == history.WaitsForTurn && c.State != history.TurnQueued:
		return "its code, which is running"
	case c.Kind == history.WaitsForCode && c.Name == "":
		return "code that can continue it"
	}
	return c.String()
}

// addDetails says why the last cause does not end.
func (e *explanation) addDetails(v *visit, c history.Cause) {
	switch c.Kind {
	case history.WaitsForTimer:
		e.sayTime(", due at ", c.Until)
		if c.LastFailure != "" {
			e.say("; last error: %s", c.LastFailure)
		}
		return
	case history.WaitsForTurn:
		if c.Worker != "" {
			e.say(" on worker “%s”", c.Worker)
		}
		return
	case history.WaitsForActivity:
		e.say(", attempt %d", c.Attempt)
	case history.WaitsForCode, history.WaitsForResume:
	default:
		return
	}
	switch c.State {
	case history.ActivityRunning:
		e.say(" on %s", c.Place())
	case history.ActivityBacksOff, history.CodeBacksOff, history.ActivityHeld:
		if !c.AwaitsRepair() {
			e.sayTime(" at ", c.Until)
		}
	case history.ActivityNeedsPermit:
		e.addPermit(v, c.Limiter)
	case history.ActivityCanceled:
		e.sayTime(", canceled, waiting for its outcome until ", c.Until)
	case history.ActivityByToken:
		e.say(", which another system completes")
	}
	if c.Reason != "" {
		e.say(": %s", c.Reason)
	}
	if c.LastFailure != "" {
		e.say("; last error: %s", c.LastFailure)
	}
}

func urgent(c history.Cause) bool {
	switch c.Kind {
	case history.WaitsForCode, history.WaitsForCapacity, history.WaitsForLeader, history.WaitsForResume:
		return true
	case history.WaitsForDecision:
		return c.State != history.WorkHeld
	}
	return c.LastFailure != "" || c.State == history.ActivityUnbound || c.State == history.ActivityHeld || needsOperator(c)
}

func remedy(v *visit, l why.Link) *link {
	on := func(text string, action history.Action, more ...any) *link {
		if l.Instance != v.id() {
			text += " in " + string(l.Instance)
		}
		return &link{text + "…", v.To("act", append(more, "action", action, "id", l.Instance)...)}
	}
	switch c := l.Cause; {
	case c.Kind == history.WaitsForCode && c.State == history.CodeEndsProcess:
		return on("Retry now", history.RetryNow, "task", history.NoID)
	case c.Kind == history.WaitsForEvent && c.OnWorker:
		return on("Raise an event", history.Raise)
	case (c.OnWorker || c.OnGoWorker) && (c.Kind == history.WaitsForCode || c.State == history.ActivityUnbound):
		return &link{"See the workers", v.To("code")}
	case c.Kind == history.WaitsForEvent:
		return on("Raise “"+c.Target+"”", history.Raise, "event", c.Target)
	case c.Kind == history.WaitsForDecision:
		return on("Decide", history.Rewind)
	case c.Kind == history.WaitsForQueue:
		return remedyOfPlace(v, c)
	case c.Kind == history.WaitsForResume:
		l.Instance = c.ToResume(l.Instance)
		return on("Resume", history.Resume)
	case c.State == history.ActivityBacksOff, c.State == history.ActivityHeld:
		return on("Retry now", history.RetryNow, "task", *c.Task)
	case c.Kind == history.WaitsForCode, c.State == history.ActivityUnbound:
		return &link{"See the code on the nodes", v.To("code")}
	case c.Kind == history.WaitsForLeader, c.State == history.DisksFull, c.State == history.ClusterPaused, c.State == history.ClusterFrozen, c.State == history.MemoryTooSmall,
		c.State == history.NeedsUpgrade:
		return &link{"See the cluster", v.To("cluster")}
	}
	return nil
}
