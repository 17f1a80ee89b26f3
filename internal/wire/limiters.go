package wire

import (
	"github.com/reprise-run/reprise/api/reprisev1"
	"github.com/reprise-run/reprise/history"
)

// Limiter returns the limiter that m stands for.
func Limiter(m *reprisev1.Limiter) history.LimiterState {
	return history.LimiterState{
		Name: m.GetName(), Declared: rates(m.GetDeclared()), Set: rateSettings(m.GetSet()), Rates: rates(m.GetRates()),
		Hold: hold(m.GetHold()), Waiting: m.GetWaiting(),
	}
}

// FromLimiter is the inverse of [Limiter].
func FromLimiter(l history.LimiterState) *reprisev1.Limiter {
	return &reprisev1.Limiter{
		Name: l.Name, Declared: fromRates(l.Declared), Set: fromRateSettings(l.Set), Rates: fromRates(l.Rates),
		Hold: fromHold(l.Hold), Waiting: l.Waiting,
	}
}

// LimiterQuery returns the query that m stands for.
func LimiterQuery(m *reprisev1.GetLimiterRequest) history.LimiterQuery {
	return history.LimiterQuery{Limiter: m.Limiter, Key: m.Key, From: m.From, Max: int(m.Max)}
}

// FromLimiterQuery is the inverse of [LimiterQuery].
func FromLimiterQuery(q history.LimiterQuery) *reprisev1.GetLimiterRequest {
	return &reprisev1.GetLimiterRequest{Limiter: q.Limiter, Key: q.Key, From: q.From, Max: int64(q.Max)}
}

// LimiterDetail returns the answer that m stands for.
func LimiterDetail(m *reprisev1.GetLimiterResponse) history.LimiterDetail {
	d := history.LimiterDetail{LimiterState: Limiter(m.GetLimiter()), KeyStates: []history.LimiterKeyState{}, Next: m.GetNext()}
	for _, k := range m.GetKeys() {
		d.KeyStates = append(d.KeyStates, history.LimiterKeyState{
			Key: k.GetKey(), Set: rateSettings(k.GetSet()), Rates: rates(k.GetRates()), Hold: hold(k.GetHold()),
			Calls: k.GetCalls(), Units: k.GetUnits(), Waiting: k.GetWaiting(),
		})
	}
	return d
}

// FromLimiterDetail is the inverse of [LimiterDetail].
func FromLimiterDetail(d history.LimiterDetail) *reprisev1.GetLimiterResponse {
	m := &reprisev1.GetLimiterResponse{Limiter: FromLimiter(d.LimiterState), Next: d.Next}
	for _, k := range d.KeyStates {
		m.Keys = append(m.Keys, &reprisev1.LimiterKey{
			Key: k.Key, Set: fromRateSettings(k.Set), Rates: fromRates(k.Rates), Hold: fromHold(k.Hold),
			Calls: k.Calls, Units: k.Units, Waiting: k.Waiting,
		})
	}
	return m
}

// LimiterChange returns the change that m stands for, without checking it.
func LimiterChange(m *reprisev1.ChangeLimiterRequest) history.LimiterChange {
	return history.LimiterChange{
		Limiter: m.Limiter, Key: m.Key, Reset: m.ResetRates, Set: rateSettings(m.Set),
		Hold: m.Hold, HoldFor: duration(m.HoldFor), Reason: m.Reason, Open: m.Open, Delete: m.Delete,
	}
}

// FromLimiterChange is the inverse of [LimiterChange].
func FromLimiterChange(c history.LimiterChange) *reprisev1.ChangeLimiterRequest {
	return &reprisev1.ChangeLimiterRequest{
		Limiter: c.Limiter, Key: c.Key, ResetRates: c.Reset, Set: fromRateSettings(c.Set),
		Hold: c.Hold, HoldFor: fromDuration(c.HoldFor), Reason: text(c.Reason), Open: c.Open, Delete: c.Delete,
	}
}

func limiterWait(m *reprisev1.LimiterWait) *history.LimiterWait {
	if m == nil {
		return nil
	}
	return &history.LimiterWait{Limiter: m.Limiter, Key: m.Key, Rates: rates(m.Rates), Hold: hold(m.Hold)}
}

func fromLimiterWait(w *history.LimiterWait) *reprisev1.LimiterWait {
	if w == nil {
		return nil
	}
	return &reprisev1.LimiterWait{Limiter: w.Limiter, Key: w.Key, Rates: fromRates(w.Rates), Hold: fromHold(w.Hold)}
}

func rates(m *reprisev1.Rates) history.Rates {
	return history.Rates{Calls: quota(m.GetCalls()), Units: quota(m.GetUnits()), Burst: m.GetBurst()}
}

func fromRates(r history.Rates) *reprisev1.Rates {
	return &reprisev1.Rates{Calls: fromQuota(r.Calls), Units: fromQuota(r.Units), Burst: r.Burst}
}

func rateSettings(m *reprisev1.RateSettings) (s history.RateSettings) {
	if m == nil {
		return s
	}
	if m.Calls != nil {
		s.Calls = new(quota(m.Calls))
	}
	if m.Units != nil {
		s.Units = new(quota(m.Units))
	}
	s.Burst = m.Burst
	return s
}

func fromRateSettings(s history.RateSettings) *reprisev1.RateSettings {
	m := &reprisev1.RateSettings{Burst: s.Burst}
	if s.Calls != nil {
		m.Calls = fromQuota(*s.Calls)
	}
	if s.Units != nil {
		m.Units = fromQuota(*s.Units)
	}
	return m
}

func quota(m *reprisev1.Quota) history.Quota {
	return history.Quota{Amount: m.GetAmount(), Window: duration(m.GetWindow())}
}

func fromQuota(q history.Quota) *reprisev1.Quota {
	return &reprisev1.Quota{Amount: q.Amount, Window: fromDuration(q.Window)}
}

func hold(m *reprisev1.Hold) *history.Hold {
	if m == nil {
		return nil
	}
	return &history.Hold{Until: Time(m.Until), Instance: history.InstanceID(m.InstanceId), Reason: m.Reason}
}

func fromHold(h *history.Hold) *reprisev1.Hold {
	if h == nil {
		return nil
	}
	return &reprisev1.Hold{Until: FromTime(h.Until), InstanceId: string(h.Instance), Reason: text(h.Reason)}
}
