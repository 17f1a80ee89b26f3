package partition

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/pack"
	"github.com/reprise-run/reprise/partition/internal/rows"
)

// Activity is the row of a pending activity.
type Activity struct {
	Execution history.ExecutionID
	Name      string
	// Version is what the filters of workers must match: that of the activity, or else that of its orchestration.
	Version string
	// Episode is the row of history with the TaskScheduled event.
	Episode int64
	// Attempt is the number of the attempt that runs or comes next, from 1.
	Attempt int
	// First is when the first attempt could begin.
	First time.Time
	// NextAttempt is when the attempt may begin. Zero: at once. A [RetryTimer] is armed for
	// it until the result of the attempt is recorded.
	NextAttempt time.Time
	// LastFailure says how the last attempt failed, for people.
	LastFailure string
	Retry       *history.RetryPolicy // nil: one attempt
	// LastFailed is the newest attempt whose failure was counted, or whose token was refused. Only attempts with a higher
	// fence belong to the present Attempt.
	LastFailed history.Fence
	// Options are those of the TaskScheduled event, with [Turn].Caller, [Record].Home and what [RecordPromises] has added. Nil: none.
	Options *history.TaskOptions
	// Outside is the attempt that is completed from outside. Zero: none. No node gets it
	// again.
	Outside history.Fence
	// OutsideDeadline is when the outside attempt times out. Zero: never. An [OutsideTimer] is armed
	// for it. Heartbeats postpone it, but not beyond OutsideLimit.
	OutsideDeadline time.Time
	OutsideLimit    time.Time
	// MayHaveBegun is the attempt that may have begun. It is only recorded for activities
	// that are attempted at most once. Zero: none has begun.
	MayHaveBegun history.Fence
	// StartBy is when the attempt fails if no node has begun it. CloseBy is when the activity
	// fails if it has not ended. Zero: never. Timers are armed for both.
	StartBy time.Time
	CloseBy time.Time
	// Progress is set if an attempt has saved progress. It has a row of its own.
	Progress bool
	// MayHaveActed is set if an earlier attempt may have had its effect, because it is not
	// known how that attempt ended.
	MayHaveActed bool
	// TaskKey is the execution and the ID with which the activity was scheduled before its instance was
	// rewound, as they stand in its idempotency key. Empty: they are the present ones.
	TaskKey string
	// Attempts are the recorded attempts that have failed. While Outside is set, the part of that attempt
	// that ran on a node follows them.
	Attempts []history.Attempt
	// Losses are those of the present Attempt.
	Losses Losses
	// Writing is nil if no attempt has written to a stream.
	Writing *Writing
	// WaitedIn is the epoch of a leader that knew that no node had got the present attempt; 0: none. While Waits is set,
	// that stays true.
	WaitedIn uint64
	Waits    bool
	// Resumes is set if items were kept with the progress, so a rewind needs it.
	Resumes bool
	// Declared is when the code chose the rates of the limiter. Zero: at First.
	Declared time.Time
	// Canceled is set after a [history.TaskCancelRequested]. Then CloseBy is the end of the grace, and no other time
	// limit applies.
	Canceled     bool
	CancelReason string
	// Panic is the newest panic or encrypted error among the attempts, in short form.
	Panic *history.Failure
	// Failures counts the failed attempts that have not asked for a wait.
	Failures int
	// Interruptions counts the attempts that were repeated because they showed no sign of life.
	Interruptions int
	// BoundOnce is set if AtMostOnce comes from the bound activity. The caller has chosen its retries without knowing of it.
	BoundOnce bool

	lone bool // its key has no ID; see lone.go
}

// OutsideAttempt returns the attempts before the one that is completed from outside, and where and when that
// one began, if this is recorded.
func (a *Activity) OutsideAttempt() (earlier []history.Attempt, node string, began time.Time) {
	n := len(a.Attempts) - 1
	if n < 0 || a.Attempts[n].Error != "" {
		return a.Attempts, "", time.Time{}
	}
	last := a.Attempts[n]
	return a.Attempts[:n], last.Node, last.End.Add(-last.Took)
}

// Encode returns the stored form. Activities without options have the short form.
func (a *Activity) Encode() []byte {
	special := a.Options != nil || !a.Outside.IsZero() || !a.MayHaveBegun.IsZero() || a.Progress
	fields := 11
	switch {
	case a.BoundOnce:
		fields = 43
	case a.Interruptions > 0:
		fields = 42
	case a.Home() != "":
		fields = 41
	case a.Failures > 0:
		fields = 40
	case a.Panic != nil:
		fields = 39
	case a.Canceled:
		fields = 38
	case a.Caller() != 0:
		fields = 36
	case a.Resumes && a.Progress || !a.Declared.IsZero():
		fields = 35
	case a.WaitedIn != 0:
		fields = 33
	case a.Writing != nil:
		fields = 31
	case a.Losses.Any() || len(a.Losses.Programs) > 0:
		fields = 30
	case len(a.Attempts) > 0:
		fields = 24
	case a.TaskKey != "":
		fields = 23
	case a.MayHaveActed:
		fields = 22
	case special:
		fields = 21
	}
	c := pack.NewRecord(96+len(a.Name)+len(a.LastFailure), fields)
	a.fields(c)
	return c.W.Bytes()
}

// DecodeActivity reads the stored form.
func DecodeActivity(value []byte) (*Activity, error) {
	a := &Activity{}
	c := pack.OpenRecord(value)
	a.fields(c)
	if err := c.Close(); err != nil {
		return nil, fmt.Errorf("decode pending activity: %w", err)
	}
	return a, nil
}

func (a *Activity) fields(c *pack.Codec) {
	pack.Text(c, &a.Execution)
	pack.Text(c, &a.Name)
	pack.Text(c, &a.Version)
	pack.Number(c, &a.Episode)
	pack.Number(c, &a.Attempt)
	c.Time(&a.First)
	c.Time(&a.NextAttempt)
	pack.Text(c, &a.LastFailure)
	rows.ValueField(c, &a.Retry)
	rows.FenceField(c, &a.LastFailed)
	// The short form ends here.
	rows.ValueField(c, &a.Options)
	rows.FenceField(c, &a.Outside)
	c.Time(&a.OutsideDeadline)
	c.Time(&a.OutsideLimit)
	rows.FenceField(c, &a.MayHaveBegun)
	c.Time(&a.StartBy)
	c.Time(&a.CloseBy)
	c.Bool(&a.Progress)
	c.Bool(&a.MayHaveActed)
	pack.Text(c, &a.TaskKey)
	rows.ValuesField(c, &a.Attempts)
	a.Losses.fields(c)
	writingFields(c, &a.Writing)
	pack.Number(c, &a.WaitedIn)
	c.Bool(&a.Waits)
	c.Bool(&a.Resumes)
	c.Time(&a.Declared)
	caller, home := a.Caller(), a.Home()
	pack.Number(c, &caller)
	c.Bool(&a.Canceled)
	pack.Text(c, &a.CancelReason)
	rows.ValueField(c, &a.Panic)
	pack.Number(c, &a.Failures)
	pack.Text(c, &home)
	pack.Number(c, &a.Interruptions)
	c.Bool(&a.BoundOnce)
	a.setCaller(caller, home)
}

// Caller returns [history.TaskOptions].Caller.
func (a *Activity) Caller() uint64 {
	if a.Options == nil {
		return 0
	}
	return a.Options.Caller
}

// Home returns [history.TaskOptions].Home.
func (a *Activity) Home() string {
	if a.Options == nil {
		return ""
	}
	return a.Options.Home
}

// setCaller leaves the options of the event as they are.
func (a *Activity) setCaller(release uint64, home string) {
	if release != a.Caller() || home != a.Home() {
		a.Options = new(*cmp.Or(a.Options, &history.TaskOptions{}))
		a.Options.Caller, a.Options.Home = release, home
	}
}

// DemandBytes returns how many bytes of a pending activity's row depend on the orchestrator:
// the names, the retry policy and the options.
func DemandBytes(b *history.TaskScheduled) int {
	const head = 3 // bytes before a text
	n := len(b.Name) + len(b.Version)
	if b.Retry != nil {
		for _, code := range b.Retry.NonRetryable {
			n += len(code) + head
		}
	}
	if b.Options != nil {
		n += len(b.Options.FairnessKey)
		if use := b.Options.Limiter; use != nil {
			const numbers = 6 * 9
			n += len(use.Limiter) + len(use.Key) + 2*head + numbers
		}
		for k, v := range b.Options.Nodes {
			n += len(k) + len(v) + 2*head
		}
	}
	return n
}

// ActivityRange returns the bounds of the pending activities of an instance.
func ActivityRange(a Address) (from, to []byte) {
	from = rows.Key(a, TableActivities, 0)
	return from, rows.PrefixEnd(from)
}

// ParseActivityKey reads what [Address.ActivityKey] returned. For rows of the table, use [ActivityOfRow].
func ParseActivityKey(key []byte) (Address, int32, error) { return rows.ParseNumberedKey(key) }

// ReadActivities calls fn with the pending activities of an instance in the
// order of their IDs until it returns false.
func ReadActivities(r Reader, a Address, fn func(taskID int32, activity *Activity) bool) error {
	from, to := ActivityRange(a)
	return Scan(r, from, to, func(key, value []byte) (bool, error) {
		if len(key) == len(from) {
			_, id, activity, err := ActivityOfRow(r, key, value)
			return err == nil && fn(id, activity), err
		}
		activity, err := DecodeActivity(value)
		return err == nil && fn(int32(binary.BigEndian.Uint32(key[len(key)-4:])), activity), err
	})
}

// Timers returns the timers of a pending activity.
func (a *Activity) Timers(of Address, taskID int32) []Timer {
	if a.Canceled {
		return []Timer{a.GraceTimer(of, taskID)}
	}
	var all []Timer
	for _, t := range [...]Timer{
		{Due: a.NextAttempt, Kind: RetryTimer}, {Due: a.OutsideDeadline, Kind: OutsideTimer},
		{Due: a.StartBy, Kind: StartByTimer}, {Due: a.CloseBy, Kind: CloseByTimer},
	} {
		if !t.Due.IsZero() {
			t.Address, t.ID = of, taskID
			all = append(all, t)
		}
	}
	return all
}

// hasLimits reports whether an activity must begin or end in time.
func (a *Activity) hasLimits() bool {
	return a.Options != nil && (a.Options.ScheduleToStart > 0 || a.Options.ScheduleToClose > 0)
}

// setLimits sets the time limits of an attempt that may begin at the given time. The first
// attempt also sets the limit of the whole activity.
func (a *Activity) setLimits(from time.Time) {
	if a.Options == nil || a.Canceled {
		return
	}
	a.StartBy = time.Time{}
	if d := a.Options.ScheduleToStart; d > 0 {
		a.StartBy = rows.NormalTime(from.Add(d))
	}
	if d := a.Options.ScheduleToClose; d > 0 && a.CloseBy.IsZero() {
		a.CloseBy = rows.NormalTime(from.Add(d))
	}
}

// describe returns one line about the activity for people.
func (a *Activity) describe() string {
	l := line{}
	l.add("%s attempt=%d", a.Name, a.Attempt)
	if !a.NextAttempt.IsZero() {
		l.time("next", a.NextAttempt)
		l.add("last=%q", a.LastFailure)
	}
	if !a.Outside.IsZero() {
		l.add("outside=%d.%d", a.Outside.Epoch, a.Outside.N)
	}
	if !a.MayHaveBegun.IsZero() {
		l.add("noted=%d.%d", a.MayHaveBegun.Epoch, a.MayHaveBegun.N)
	}
	l.time("deadline", a.OutsideDeadline)
	l.time("start-by", a.StartBy)
	l.time("close-by", a.CloseBy)
	l.flag("canceled", a.Canceled)
	l.flag("waits", a.Waits)
	l.flag("bound-once", a.BoundOnce)
	l.flag("progress", a.Progress)
	l.flag("may-have-acted", a.MayHaveActed)
	if a.Losses.Any() {
		l.add("suspicion=%d running-at=%d", a.Losses.Level, a.Losses.Running)
	}
	if w := a.Writing; w != nil {
		l.add("writer=%d.%d", w.Fence.Epoch, w.Fence.N)
		l.flag("refused", w.Refusal != "")
		l.flag("retracted", w.Retracted)
	}
	if a.TaskKey != "" {
		l.add("key=%s", a.TaskKey)
	}
	return l.String()
}
