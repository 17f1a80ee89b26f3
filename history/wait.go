package history

import (
	"fmt"
	"slices"
	"strings"
)

// WaitKind is the kind of a thing for which an instance waits. The numbers are stored.
type WaitKind uint8

// The kinds.
const (
	WaitsForEvent    WaitKind = 1  // an external event
	WaitsForUpdate   WaitKind = 2  // an update
	WaitsForActivity WaitKind = 3  // the result of an activity
	WaitsForChild    WaitKind = 4  // the end of a sub-orchestration
	WaitsForEntity   WaitKind = 5  // the reply of an entity
	WaitsForLock     WaitKind = 6  // the lock of an entity
	WaitsForTimer    WaitKind = 7  // a timer, or the scheduled start
	WaitsForCode     WaitKind = 8  // code that fits: it is parked
	WaitsForCapacity WaitKind = 9  // room in an entity or a lane
	WaitsForResume   WaitKind = 10 // it is suspended
	WaitsForTurn     WaitKind = 11 // its code runs, or will run soon; lists do not have this kind

	// Only the answers of package why have these kinds.

	WaitsForUnlock  WaitKind = 12 // an entity waits for the end of a critical section
	WaitsForMessage WaitKind = 13 // a message between two instances is on its way
	WaitsForLeader  WaitKind = 14 // a leader of its partition
	WaitsForCancel  WaitKind = 15 // nothing but its cancellation

	// WaitsForQueue is a place in a queue. Lists have this kind.
	WaitsForQueue WaitKind = 16
	// WaitsForCheck selects the instances with a [StepToCheck], also ended ones. Only filters have this kind.
	WaitsForCheck WaitKind = 17
	// WaitsForDecision is that of a run that has parked after a rewind; see [Guard]. Lists have this kind.
	WaitsForDecision WaitKind = 18
	// WaitsForResend is a [WaitsForEvent] whose last event did not fit, and was skipped. Only lists have this kind.
	WaitsForResend WaitKind = 19
	// WaitsForUnread selects the ended runs that stay for the events that they have not read. Only filters have this kind.
	WaitsForUnread WaitKind = 20
)

var waitKinds = []string{
	"", "event", "update", "activity", "child", "entity", "lock", "timer", "code", "capacity", "resume", "turn",
	"unlock", "message", "leader", "cancel", "queue", "check", "decision", "resend", "unread",
}

// String returns the name of the kind, as filters have it.
func (k WaitKind) String() string {
	if int(k) < len(waitKinds) {
		return waitKinds[k]
	}
	return fmt.Sprintf("kind-%d", byte(k))
}

// WaitsForDismissal reports whether the kind is nothing for which code waits, but something that a person must dismiss.
func (k WaitKind) WaitsForDismissal() bool { return k == WaitsForCheck || k == WaitsForUnread }

// Wait is a thing for which an instance waits, as precisely as lists distinguish it.
type Wait struct {
	Kind WaitKind
	// Target is the name of an event, update, activity or queue, or the ID of an entity. The other kinds
	// have none.
	Target string
}

// String returns "kind:target", or the kind alone.
func (w Wait) String() string {
	if w.Target == "" {
		return w.Kind.String()
	}
	return w.Kind.String() + ":" + w.Target
}

// ParseWait reads the form that [Wait.String] returns. The kind may be in upper case.
func ParseWait(text string) (Wait, error) {
	kind, target, _ := strings.Cut(text, ":")
	kind = strings.ToLower(strings.TrimSpace(kind))
	i := slices.Index(waitKinds, kind)
	if i <= 0 || WaitKind(i) >= WaitsForTurn && WaitKind(i) < WaitsForQueue {
		return Wait{}, fmt.Errorf("%q is nothing that an instance can wait for; use one of %s", text,
			"event:NAME, resend:NAME, update:NAME, activity:NAME, entity:ID, lock:ID, queue:NAME, child, timer, code, capacity, resume, check, unread, decision")
	}
	w := Wait{WaitKind(i), target}
	switch needs := w.Kind <= WaitsForActivity || w.Kind == WaitsForEntity || w.Kind == WaitsForLock || w.Kind == WaitsForQueue || w.Kind == WaitsForResend; {
	case needs && target == "":
		return Wait{}, fmt.Errorf("%q needs a name, such as %q", text, kind+":NAME")
	case !needs && target != "":
		return Wait{}, fmt.Errorf("%q takes no name; use %q", text, kind)
	case strings.ContainsRune(target, 0):
		return Wait{}, fmt.Errorf("%q contains a zero byte", text)
	}
	return w, nil
}

// Compare orders waits by kind, then by target.
func (w Wait) Compare(v Wait) int {
	if w.Kind != v.Kind {
		return int(w.Kind) - int(v.Kind)
	}
	return strings.Compare(w.Target, v.Target)
}
