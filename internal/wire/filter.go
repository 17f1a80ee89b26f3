package wire

import (
	"cmp"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/api/reprisev1"
	"github.com/reprise-run/reprise/history"
)

// Filter reads a filter.
func Filter(m *reprisev1.InstanceFilter) history.Filter {
	f := history.Filter{
		Name: m.GetName(), Version: m.GetVersion(), IDPrefix: history.InstanceID(m.GetIdPrefix()),
		Tags: m.GetTags(), Parent: history.InstanceID(m.GetParent()), WaitsFor: m.GetWaitsFor(), Failure: m.GetFailure(),
		Created: period(m.GetCreated()), Changed: period(m.GetChanged()), Completed: period(m.GetCompleted()), TopLevel: m.GetTopLevel(),
		Release: m.GetRelease(),
	}
	for _, s := range m.GetStatus() {
		f.Status = append(f.Status, history.Status(s))
	}
	for _, c := range m.GetWhere() {
		f.Where = append(f.Where, history.TagCondition{Key: c.GetKey(), Operator: history.TagOperator(c.GetOperator()), Values: c.GetValues()})
	}
	unmarkFilter(&f)
	return f
}

// FromFilter writes a filter.
func FromFilter(f history.Filter) *reprisev1.InstanceFilter {
	m := &reprisev1.InstanceFilter{
		Name: f.Name, Version: f.Version, IdPrefix: string(f.IDPrefix), Tags: f.Tags, Parent: string(f.Parent), WaitsFor: f.WaitsFor, Failure: f.Failure,
		Created: fromPeriod(f.Created), Changed: fromPeriod(f.Changed), Completed: fromPeriod(f.Completed), TopLevel: f.TopLevel,
		Release: text(cmp.Or(history.ReleaseName(f.Release), f.Release)),
	}
	for _, s := range f.Status {
		m.Status = append(m.Status, durabletask.OrchestrationStatus(s))
	}
	for _, c := range f.Where {
		m.Where = append(m.Where, &reprisev1.TagCondition{Key: c.Key, Operator: string(c.Operator), Values: c.Values})
	}
	return m
}

// Bound reads a bound. Unlike [Time], it returns the zero time only if there is no message.
func Bound(m *timestamppb.Timestamp) time.Time {
	if m == nil {
		return time.Time{}
	}
	return history.Bound(m.AsTime())
}

func period(m *reprisev1.Period) history.Period {
	return history.Period{From: Bound(m.GetFrom()), To: Bound(m.GetTo())}
}

func fromPeriod(p history.Period) *reprisev1.Period {
	return &reprisev1.Period{From: FromTime(p.From), To: FromTime(p.To)}
}
