package leader

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
)

// permitRig is a [queueRig] whose nodes have room, with an owner of limiters that answers when the test says so.
type permitRig struct {
	*queueRig
	// queueRig.mu guards these.
	calls []PermitCall
	open  map[string]openPermitCall      // by limiter key
	auto  func(PermitCall) *PermitAnswer // answers at once, unless it returns nil
}

type openPermitCall struct {
	PermitCall
	done func(PermitAnswer, error)
}

var permitRates = history.Rates{Calls: history.Quota{Amount: 20, Window: time.Second}}

func withPermitRig(t *testing.T, cfg Config, test func(*permitRig)) {
	b := &permitRig{open: map[string]openPermitCall{}}
	cfg.Permits = b
	withQueueRig(t, cfg, func(q *queueRig) {
		b.queueRig = q
		b.setRoom("step", 1<<20)
		test(b)
	})
}

// withPermitRigs runs a test with queues in memory, and with queues on the disk.
func withPermitRigs(t *testing.T, test func(*permitRig)) {
	t.Run("memory", func(t *testing.T) { withPermitRig(t, Config{}, test) })
	t.Run("disk", func(t *testing.T) { withPermitRig(t, Config{Limits: Limits{Attempts: 1}}, test) })
}

// withLimiter lets activities use a key of the limiter "provider", at a cost of 10.
func withLimiter(key string, tasks []*history.TaskScheduled) []*history.TaskScheduled {
	for _, task := range tasks {
		task.Options.Limiter = &history.LimiterUse{Limiter: "provider", Key: key, Cost: 10, Rates: permitRates}
	}
	return tasks
}

func (b *permitRig) Ask(call PermitCall, done func(PermitAnswer, error)) {
	costs := 0
	for _, d := range call.Demands {
		if costs += len(d.Costs); len(d.Costs) == 0 || call.Declared.IsZero() {
			b.t.Errorf("an invalid call: %+v", call)
		}
	}
	if len(call.Demands) > MaxPermitDemands || costs > MaxPermitCosts || len(call.Corrections) > MaxPermitCorrections {
		b.t.Errorf("a call with %d demands, %d costs and %d corrections", len(call.Demands), costs, len(call.Corrections))
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.calls = append(b.calls, call)
	if replaced, ok := b.open[call.Key]; ok {
		delete(b.open, call.Key)
		replaced.done(PermitAnswer{Rates: permitRates}, nil)
	}
	var answer *PermitAnswer
	if b.auto != nil {
		answer = b.auto(call)
	}
	switch {
	case answer != nil:
		done(*answer, nil)
	case len(call.Demands) == 0 && b.auto == nil:
		done(PermitAnswer{Rates: permitRates}, nil)
	default:
		b.open[call.Key] = openPermitCall{call, done}
	}
}

// grantAll meets all demands of a call.
func grantAll(call PermitCall) *PermitAnswer {
	a := &PermitAnswer{Rates: permitRates, Granted: time.Now()}
	for _, d := range call.Demands {
		a.Permits = append(a.Permits, Permit{d.Priority, d.FairnessKey, d.Costs, d.Standby})
	}
	return a
}

func (b *permitRig) setRoom(name string, n int) {
	b.locked(func() { b.room[name] = n })
	b.leader.CapacityFreed()
	b.pass(time.Millisecond)
}

// settle lets the permit queues send what they have.
func (b *permitRig) settle() { b.pass(2 * permitCallPause) }

// answer answers the open call for a key, and returns the attempts that begin.
func (b *permitRig) answer(key string, a PermitAnswer, err error) string {
	b.t.Helper()
	b.settle()
	var call openPermitCall
	b.locked(func() { call, b.given = b.open[key], nil; delete(b.open, key) })
	if call.done == nil {
		b.t.Fatalf("there is no open call for key %q", key)
	}
	call.done(a, err)
	b.pass(time.Millisecond)
	return strings.Join(b.begun(), " ")
}

// grant gives n permits to a rank, and checks which attempts begin. It returns the time of the grant.
func (b *permitRig) grant(key string, r rank, n int, want string) time.Time {
	b.t.Helper()
	a := PermitAnswer{Rates: permitRates, Granted: time.Now(), Permits: []Permit{{r.priority, r.fairnessKey, slices.Repeat([]int64{10}, n), false}}}
	if got := b.answer(key, a, nil); got != want {
		b.t.Fatalf("began %q, want %q", got, want)
	}
	return a.Granted
}

// wants checks the demands of the open call for a key, as "priority/fairness key×attempts".
func (b *permitRig) wants(key, want string) {
	b.t.Helper()
	b.settle()
	var all []string
	b.locked(func() {
		for _, d := range b.open[key].Demands {
			all = append(all, fmt.Sprintf("%d/%s×%d", d.Priority, d.FairnessKey, len(d.Costs)))
			if d.Standby {
				all = append(all, "on standby")
			}
		}
	})
	if got := strings.Join(all, " "); got != want {
		b.t.Fatalf("the permit queue wants %q, want %q", got, want)
	}
}

// takeCalls returns the calls since the last time.
func (b *permitRig) takeCalls() (calls []PermitCall) {
	b.settle()
	b.locked(func() { calls, b.calls = b.calls, nil })
	return calls
}

// corrected returns the corrections of the calls since [permitRig.takeCalls].
func (b *permitRig) corrected() (all []CostCorrection) {
	for _, call := range b.takeCalls() {
		all = append(all, call.Corrections...)
	}
	return all
}

// settled is like [permitRig.corrected].
func (b *permitRig) settled() (all []SettledPermit) {
	for _, call := range b.takeCalls() {
		all = append(all, call.Settled...)
	}
	return all
}

// end ends one of the attempts that have begun last.
func (b *permitRig) end(i int, r contract.ActivityResult) {
	b.locked(func() { r.Attempt = b.given[i].Attempt })
	b.leader.Complete(r, func(err error) {
		if err != nil {
			b.t.Errorf("the result was refused: %v", err)
		}
	})
	b.pass(time.Millisecond)
}

// cause returns why the first activity of an instance waits.
func (b *permitRig) cause(id string) history.Cause {
	b.t.Helper()
	in, err := b.leader.Status(b.t.Context(), api.StatusRequest{Instance: ref(id)})
	if err != nil || len(in.Causes) == 0 {
		b.t.Fatalf("%s has the causes %v, %v", id, in.Causes, err)
	}
	return in.Causes[0]
}
