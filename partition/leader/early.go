package leader

import (
	"slices"
	"time"

	"github.com/reprise-run/reprise/internal/contract"
)

// The Go worker that keeps an execution may run the episode behind an activity before the leader asks for it; see
// [contract.Invitation]. An early episode that is not used costs a replay. So the leader invites only where nothing
// else is likely to happen first, and less often after a miss.

const (
	// longestInvitation is the time beyond which an activity hardly gains from one trip less.
	longestInvitation = time.Minute
	// distantTimer is how long before a timer or a deadline an invitation ends.
	distantTimer = time.Second
	// maxTimersRead bounds the timers among which an invitation looks for the first.
	maxTimersRead = 16
	// missDebt is how many invitations an activity forgoes after a miss, besides one for each episode that is replayed.
	missDebt = 32
	// maxDebts bounds the activities of one orchestrator that have a debt.
	maxDebts = 256
)

// earlyEpisode is one that has come with the result of an activity.
type earlyEpisode struct {
	contract.OfferedEpisode
	activity string
}

// invite names the worker that keeps the execution of a task, and invites it to the next episode if that is worth a try.
func (ac *activities) invite(a *attempt, task *contract.ActivityTask) error {
	in := a.instance
	// An attempt that may run only once must not wait for an episode. Nor must a repeated one, whose process the episode
	// may have ended.
	if ac.cfg.Keeper == nil || atMostOnce(a.row) || a.row.Attempt > 1 || a.row.MayHaveActed || task.Suspicion > 0 {
		return nil
	}
	var mark uint64
	if task.Keeper, mark = ac.cfg.Keeper(ac.instances.key(in)); task.Keeper == "" || !in.waitsOnlyFor(a) {
		return nil
	}
	within, err := ac.timers.quietFor(in)
	if err != nil || within <= 0 || ac.instances.runnable.queueOf(in.ref.Hub, in.record.Name).paysDebt(a.row.Name) {
		return err
	}
	task.Invitation = contract.Invitation{
		Name: in.record.Name, Version: in.record.Version, Episodes: in.record.Episodes, Mark: mark, Level: ac.cfg.formatLevel(),
		Clock: ac.now.UnixNano(), Within: within,
	}
	return nil
}

// waitsOnlyFor reports whether an activity is all that a run waits for, apart from timers. The leader must not time the
// activity, because an early episode holds its result back.
func (in *loadedInstance) waitsOnlyFor(a *attempt) bool {
	r := in.record
	timed := r.Limited > 0 || a.row.Options != nil && a.row.Options.HeartbeatTimeout > 0
	return r.Activities == 1 && r.Children == 0 && r.Calls == 0 && len(r.Awaits) == 0 && untaken(in) == 0 && !timed &&
		r.CancelRequested.IsZero() && !r.MayRepeat() && !r.IsClaiming() && in.overrun() == nil
}

// quietFor returns for how long the timers and the deadline of an instance are distant.
func (ts *timers) quietFor(in *loadedInstance) (time.Duration, error) {
	quiet, r := longestInvitation, in.record
	if !r.Deadline.IsZero() {
		quiet = min(quiet, r.Deadline.Sub(ts.now)-distantTimer)
	}
	if r.Timers == 0 {
		return quiet, nil
	}
	if r.Timers <= maxTimersRead && in.noTimerBefore.Before(ts.now.Add(distantTimer)) {
		due, err := ts.unfired(in)
		if err != nil || len(due) > 0 {
			in.noTimerBefore = time.Time{} // they have not fired
			return 0, err
		}
	}
	if !in.noTimerBefore.After(ts.now) {
		return 0, nil
	}
	return min(quiet, in.noTimerBefore.Sub(ts.now)-distantTimer), nil
}

// paysDebt reports whether an activity must forgo an invitation.
func (q *turnQueue) paysDebt(activity string) bool {
	debt, owes := q.debts[activity]
	if debt > 1 {
		q.debts[activity]--
	} else if owes {
		delete(q.debts, activity)
	}
	return owes
}

// noteWorker keeps in the message of a result what its worker has run, and what it still has.
func (ac *activities) noteWorker(a *attempt, r *result, m *message) {
	if r.Failure != nil || a.id.Fence.Epoch != ac.epoch {
		return
	}
	if len(r.Result) >= contract.NamedBytes {
		m.sentBy = r.Process
	}
	if r.Early.From != 0 {
		m.early = &earlyEpisode{contract.OfferedEpisode{EarlyEpisode: r.Early}, a.row.Name}
	}
}

// fits reports whether the episode may be the next one of an instance, by its time.
func (e *earlyEpisode) fits(in *loadedInstance, now time.Time) bool {
	if e == nil || len(e.Episode) == 0 {
		return false
	}
	seen := e.Time()
	return !seen.Before(in.record.Updated) && !seen.After(now) && now.Sub(seen) <= min(e.Slack, contract.MaxSlack)
}

// awaitsEarly reports whether the next turn of an instance needs no host, so that its message need not be stored first.
func (in *loadedInstance) awaitsEarly(now time.Time) bool {
	return in.job == nil && len(in.messages) == 1 && in.messages[0].early.fits(in, now)
}

// forgetWorker is for a message that is stored. Its worker drops the result then, and nothing counts the episode's memory.
func (m *message) forgetWorker() {
	if m.sentBy = ""; m.early != nil {
		m.early.EarlyEpisode = contract.EarlyEpisode{}
	}
}

// offerEarly returns the episode of a worker that has foreseen the messages of a job, or nil.
func (ep *episodes) offerEarly(in *loadedInstance, j *job) *contract.OfferedEpisode {
	i := slices.IndexFunc(j.messages, func(m *message) bool { return m.early != nil })
	if i < 0 {
		return nil
	}
	m := j.messages[i]
	if j.early, m.early = m.early, nil; len(j.messages) > 1 || len(m.Event.Extra) > 0 || !j.early.fits(in, ep.now) {
		return nil
	}
	return &j.early.OfferedEpisode
}

// settleEarly gives a job that has ended with its early episode the time which the code has seen, or counts a miss.
func (ep *episodes) settleEarly(j *job) {
	if j.early == nil || j.instance.job != j { // the messages of a dropped job belong to another one
		return
	}
	if j.early.Used && j.err == nil {
		j.began, j.messages[0].Event.Time = j.early.Time(), j.early.Time()
		if !j.episode.Paused() { // before a local activity, it has saved nothing
			ep.stats.EarlyEpisodes++
			return
		}
	}
	ep.stats.EarlyMisses++
	q := j.queue
	if q.debts == nil || len(q.debts) >= maxDebts {
		q.debts = make(map[string]int64)
	}
	q.debts[j.early.activity] = max(q.debts[j.early.activity], missDebt+j.request.Episodes)
}
