package wire

import (
	"github.com/reprise-run/reprise/api/reprisev1"
	"github.com/reprise-run/reprise/history"
)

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
