package wire

import (
	"math"

	"github.com/reprise-run/reprise/api/reprisev1"
	"github.com/reprise-run/reprise/history"
)

// QueueLimits returns limits without checking them; nil if there are none.
func QueueLimits(m *reprisev1.QueueLimits) *history.QueueLimits {
	if m == nil {
		return nil
	}
	return new(queueLimits(m))
}

func queueLimits(m *reprisev1.QueueLimits) history.QueueLimits {
	return history.QueueLimits{
		PerKey: int(m.GetPerKey()), InAll: int(m.GetInAll()), MaxWaiting: int(m.GetMaxWaiting()),
		WhenFull: history.WhenFull(min(uint32(m.GetWhenFull()), math.MaxUint8)), // an unknown number stays unknown
	}
}

// FromQueueLimits is the inverse of [QueueLimits].
func FromQueueLimits(l *history.QueueLimits) *reprisev1.QueueLimits {
	if l == nil {
		return nil
	}
	return &reprisev1.QueueLimits{
		PerKey: int64(l.PerKey), InAll: int64(l.InAll), MaxWaiting: int64(l.MaxWaiting), WhenFull: reprisev1.QueueLimits_WhenFull(l.WhenFull),
	}
}

// Queue returns the queue that m stands for.
func Queue(m *reprisev1.Queue) history.QueueState {
	return history.QueueState{
		Name: m.GetName(), Declared: QueueLimits(m.GetDeclared()), Set: queueSettings(m.GetSet()), Limits: queueLimits(m.GetLimits()),
		Holding: m.GetHolding(), Waiting: m.GetWaiting(), Keys: m.GetKeys(),
	}
}

// FromQueue is the inverse of [Queue].
func FromQueue(q history.QueueState) *reprisev1.Queue {
	return &reprisev1.Queue{
		Name: q.Name, Declared: FromQueueLimits(q.Declared), Set: fromQueueSettings(q.Set), Limits: FromQueueLimits(&q.Limits),
		Holding: q.Holding, Waiting: q.Waiting, Keys: q.Keys,
	}
}

func queueSettings(m *reprisev1.QueueSettings) history.QueueSettings {
	if m == nil {
		return history.QueueSettings{}
	}
	return history.QueueSettings{PerKey: optional[int](m.PerKey), InAll: optional[int](m.InAll), MaxWaiting: optional[int](m.MaxWaiting), Paused: m.Paused}
}

func fromQueueSettings(s history.QueueSettings) *reprisev1.QueueSettings {
	return &reprisev1.QueueSettings{PerKey: optional[int64](s.PerKey), InAll: optional[int64](s.InAll), MaxWaiting: optional[int64](s.MaxWaiting), Paused: s.Paused}
}

// QueueQuery returns the query that m stands for.
func QueueQuery(m *reprisev1.GetQueueRequest) history.QueueQuery {
	return history.QueueQuery{Queue: m.Queue, Key: m.Key, From: m.From, Max: int(m.Max)}
}

// FromQueueQuery is the inverse of [QueueQuery].
func FromQueueQuery(q history.QueueQuery) *reprisev1.GetQueueRequest {
	return &reprisev1.GetQueueRequest{Queue: q.Queue, Key: q.Key, From: q.From, Max: int64(q.Max)}
}

// QueueDetail returns the answer that m stands for.
func QueueDetail(m *reprisev1.GetQueueResponse) history.QueueDetail {
	d := history.QueueDetail{
		QueueState: Queue(m.GetQueue()), KeyStates: []history.QueueKeyState{}, Next: m.GetNext(),
		Holders: queuedRuns(m.GetHolders()), Waiters: queuedRuns(m.GetWaiters()),
	}
	for _, k := range m.GetKeys() {
		d.KeyStates = append(d.KeyStates, history.QueueKeyState{
			Key: k.GetKey(), Set: queueSettings(k.GetSet()), Places: int(k.GetPlaces()), Holding: k.GetHolding(), Waiting: k.GetWaiting(),
		})
	}
	return d
}

// FromQueueDetail is the inverse of [QueueDetail].
func FromQueueDetail(d history.QueueDetail) *reprisev1.GetQueueResponse {
	m := &reprisev1.GetQueueResponse{Queue: FromQueue(d.QueueState), Next: d.Next, Holders: fromQueuedRuns(d.Holders), Waiters: fromQueuedRuns(d.Waiters)}
	for _, k := range d.KeyStates {
		m.Keys = append(m.Keys, &reprisev1.QueueKey{Key: k.Key, Set: fromQueueSettings(k.Set), Places: int64(k.Places), Holding: k.Holding, Waiting: k.Waiting})
	}
	return m
}

func queuedRuns(m []*reprisev1.QueuedRun) (all []history.QueuedRun) {
	for _, r := range m {
		all = append(all, history.QueuedRun{
			Instance: history.InstanceID(r.GetInstanceId()), Key: r.GetKey(), Since: Time(r.GetSince()), Returning: r.GetReturning(), Evicted: r.GetEvicted(),
			Ending: r.GetEnding(),
		})
	}
	return all
}

func fromQueuedRuns(runs []history.QueuedRun) (all []*reprisev1.QueuedRun) {
	for _, r := range runs {
		all = append(all, &reprisev1.QueuedRun{InstanceId: string(r.Instance), Key: r.Key, Since: FromTime(r.Since), Returning: r.Returning, Evicted: r.Evicted, Ending: r.Ending})
	}
	return all
}

// QueueChange returns the change that m stands for, without checking it.
func QueueChange(m *reprisev1.ChangeQueueRequest) history.QueueChange {
	return history.QueueChange{
		Queue: m.Queue, Key: m.Key, Declared: QueueLimits(m.Declared), Reset: m.ResetLimits, Paused: m.Paused, Delete: m.Delete,
		PerKey: optional[int](m.PerKey), InAll: optional[int](m.InAll), MaxWaiting: optional[int](m.MaxWaiting),
	}
}

// FromQueueChange is the inverse of [QueueChange].
func FromQueueChange(c history.QueueChange) *reprisev1.ChangeQueueRequest {
	return &reprisev1.ChangeQueueRequest{
		Queue: c.Queue, Key: c.Key, Declared: FromQueueLimits(c.Declared), ResetLimits: c.Reset, Paused: c.Paused, Delete: c.Delete,
		PerKey: optional[int64](c.PerKey), InAll: optional[int64](c.InAll), MaxWaiting: optional[int64](c.MaxWaiting),
	}
}

func queuePosition(m *reprisev1.QueuePosition) *history.QueuePosition {
	if m == nil {
		return nil
	}
	p := &history.QueuePosition{Key: m.Key, Number: m.Number, AtLeast: m.AtLeast, Limit: int(m.Limit)}
	for _, id := range m.Holders {
		p.Holders = append(p.Holders, history.InstanceID(id))
	}
	return p
}

func fromQueuePosition(p *history.QueuePosition) *reprisev1.QueuePosition {
	if p == nil {
		return nil
	}
	m := &reprisev1.QueuePosition{Key: p.Key, Number: p.Number, AtLeast: p.AtLeast, Limit: int64(p.Limit)}
	for _, id := range p.Holders {
		m.Holders = append(m.Holders, string(id))
	}
	return m
}

// optional converts a number that may be missing.
func optional[To, From int | int64](n *From) *To {
	if n == nil {
		return nil
	}
	return new(To(*n))
}
