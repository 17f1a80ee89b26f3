package client

import (
	"container/list"
	"math"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/reprise-run/reprise/history"
)

const (
	// firstRate is how many calls a second pass a throttle after the first refusal, and minRate after many.
	firstRate, minRate = 40, 5
	// rateDoubles is the time in which the rate doubles, while calls use it up and none is refused.
	rateDoubles = 300 * time.Millisecond
	// throttleTick is the shortest time between two releases of calls.
	throttleTick = 5 * time.Millisecond
	// throttleLinger is how long an open throttle stays although no call waits.
	throttleLinger = 2 * time.Second
)

// throttleKey is a kind of call that a leader refuses together.
type throttleKey struct {
	hub             history.TaskHub
	operation, name string
	partition       uint32 // 0: not known
}

// retryThrottles has a throttle for each kind of call that the cluster has just refused. The zero value has none.
// It is safe for concurrent use.
type retryThrottles struct {
	count atomic.Int64 // of byKey; without overload, calls read nothing else

	mu    sync.Mutex // guards byKey, and the state of all throttles
	byKey map[throttleKey]*retryThrottle
}

// retryThrottle keeps the refused calls of one kind from all being retried at once. A refusal closes it for the time
// that the node asks for. Then it lets calls pass at a rate that grows until the next refusal halves it. So the number
// of attempts depends on what the cluster takes, and not on how many calls wait.
type retryThrottle struct {
	throttles *retryThrottles
	key       throttleKey
	timer     *time.Timer // calls release

	last     *refusal
	opens    time.Time // until then it is closed
	rate     float64   // calls a second
	permits  float64   // calls that may pass, as of refilled
	refilled time.Time
	line     list.List // of *throttleWaiter, about the oldest first
}

// throttleWaiter is a call that waits at a throttle.
type throttleWaiter struct {
	waitingTime
	passed chan struct{} // closed when it may go on
	place  *list.Element
}

// refused closes the throttle for a kind of call.
func (ts *retryThrottles) refused(key throttleKey, why *refusal) {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	now := time.Now()
	// The jitter keeps clients apart that were refused together.
	pause := max(why.retryAfter, throttleTick)
	pause += rand.N(pause / 2)
	rt := ts.byKey[key]
	switch {
	case rt == nil:
		rt = &retryThrottle{throttles: ts, key: key, rate: firstRate}
		rt.timer = time.AfterFunc(pause, rt.release)
		if ts.byKey == nil {
			ts.byKey = map[throttleKey]*retryThrottle{}
		}
		ts.byKey[key] = rt
		ts.count.Add(1)
	case now.Before(rt.opens): // the attempt was under way when the throttle closed
		return
	default:
		rt.rate = max(rt.rate/2, minRate)
		rt.timer.Reset(pause)
	}
	rt.last, rt.opens = why, now.Add(pause)
	rt.permits, rt.refilled = 1, rt.opens
}

// find returns the throttle for a kind of call; nil if there is none.
func (ts *retryThrottles) find(key throttleKey) *retryThrottle {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	return ts.byKey[key]
}

// join lets a call wait. It returns nil if the call may pass at once.
func (rt *retryThrottle) join(t waitingTime) *throttleWaiter {
	rt.throttles.mu.Lock()
	defer rt.throttles.mu.Unlock()
	if now := time.Now(); rt.line.Len() == 0 && !now.Before(rt.opens) {
		if rt.refill(now); rt.permits >= 1 {
			rt.permits--
			return nil
		}
		rt.timer.Reset(rt.untilPermit())
	}
	w := &throttleWaiter{waitingTime: t, passed: make(chan struct{})}
	if first := rt.line.Front(); first != nil && t.began.Before(first.Value.(*throttleWaiter).began) {
		w.place = rt.line.PushFront(w) // it was refused again, and keeps its place
	} else {
		w.place = rt.line.PushBack(w)
	}
	return w
}

// leave takes a call out of the line, and returns why it had to wait.
func (rt *retryThrottle) leave(w *throttleWaiter) *refusal {
	rt.throttles.mu.Lock()
	defer rt.throttles.mu.Unlock()
	rt.line.Remove(w.place) // does nothing if release has removed it
	return rt.last
}

// release lets waiting calls pass, as far as the rate allows. It removes a throttle that is not needed any more.
func (rt *retryThrottle) release() {
	rt.throttles.mu.Lock()
	defer rt.throttles.mu.Unlock()
	now := time.Now()
	if now.Before(rt.opens) { // a refusal came while the timer fired, and has set it again
		return
	}
	if rt.line.Len() == 0 && rt.throttles.byKey[rt.key] == rt {
		if left := throttleLinger - now.Sub(rt.opens); left > 0 {
			rt.timer.Reset(left)
			return
		}
		delete(rt.throttles.byKey, rt.key)
		rt.throttles.count.Add(-1)
	}
	for rt.refill(now); rt.permits >= 1 && rt.line.Len() > 0; {
		if w := rt.line.Remove(rt.next(now)).(*throttleWaiter); now.Before(w.lastChance()) {
			rt.permits--
			close(w.passed)
		}
	}
	switch {
	case rt.line.Len() > 0:
		rt.timer.Reset(rt.untilPermit())
	case rt.throttles.byKey[rt.key] == rt:
		rt.timer.Reset(throttleLinger)
	}
}

// next returns the call that passes next: the oldest, unless it has used half of its time. Then the line is
// too long for all, and the newest has the best chance to get its result in time.
func (rt *retryThrottle) next(now time.Time) *list.Element {
	if first := rt.line.Front(); now.Before(first.Value.(*throttleWaiter).halfway()) {
		return first
	}
	return rt.line.Back()
}

// refill adds the permits for the time that has passed. Unused ones add up to a small burst. The rate
// grows only while calls use them up.
func (rt *retryThrottle) refill(now time.Time) {
	passed, burst := now.Sub(rt.refilled), 1+rt.rate/10
	rt.permits, rt.refilled = min(rt.permits+rt.rate*passed.Seconds(), burst), now
	if rt.permits < burst {
		rt.rate *= math.Exp2(float64(passed) / float64(rateDoubles))
	}
}

// untilPermit returns how long it takes until the next call may pass.
func (rt *retryThrottle) untilPermit() time.Duration {
	return max(time.Duration((1-rt.permits)/rt.rate*float64(time.Second))+1, throttleTick)
}
