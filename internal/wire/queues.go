package wire

import (
	"math"

	"github.com/reprise-run/reprise/api/reprisev1"
	"github.com/reprise-run/reprise/history"
)

// QueueLimits reads limits without checking them.
func QueueLimits(m *reprisev1.QueueLimits) history.QueueLimits {
	return history.QueueLimits{
		PerKey: int(m.GetPerKey()), InAll: int(m.GetInAll()), MaxWaiting: int(m.GetMaxWaiting()), FreeWhileWaiting: m.GetFreeWhileWaiting(),
		WhenFull: history.WhenFull(min(uint32(m.GetWhenFull()), math.MaxUint8)), // an unknown number stays unknown
	}
}

// FromQueueLimits is the inverse of [QueueLimits].
func FromQueueLimits(l history.QueueLimits) *reprisev1.QueueLimits {
	return &reprisev1.QueueLimits{
		PerKey: int64(l.PerKey), InAll: int64(l.InAll), MaxWaiting: int64(l.MaxWaiting), WhenFull: reprisev1.QueueLimits_WhenFull(l.WhenFull),
		FreeWhileWaiting: l.FreeWhileWaiting,
	}
}

func queuePosition(m *reprisev1.QueuePosition) *history.QueuePosition {
	if m == nil {
		return nil
	}
	p := &history.QueuePosition{Key: m.Key, Number: m.Number, AtLeast: m.AtLeast, Limit: int(m.Limit), Priority: int(m.Priority)}
	for _, id := range m.Holders {
		p.Holders = append(p.Holders, history.InstanceID(id))
	}
	return p
}

func fromQueuePosition(p *history.QueuePosition) *reprisev1.QueuePosition {
	if p == nil {
		return nil
	}
	m := &reprisev1.QueuePosition{Key: p.Key, Number: p.Number, AtLeast: p.AtLeast, Limit: int64(p.Limit), Priority: int64(p.Priority)}
	for _, id := range p.Holders {
		m.Holders = append(m.Holders, string(id))
	}
	return m
}
