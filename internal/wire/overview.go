package wire

import (
	"github.com/reprise-run/reprise/api/reprisev1"
	"github.com/reprise-run/reprise/history"
)

// Overview reads an overview.
func Overview(m *reprisev1.GetOverviewResponse) history.Overview {
	o := history.Overview{ByStatus: m.GetByStatus(), MoreTroubles: int(m.GetMoreTroubles()), NodeProblems: m.GetNodeProblems()}
	for _, t := range m.GetTroubles() {
		o.Troubles = append(o.Troubles, history.Trouble{
			Kind: t.GetKind(), Title: t.GetTitle(), Detail: t.GetDetail(), Name: t.GetName(), Version: t.GetVersion(),
			Recorded: t.GetRecorded(), Decided: t.GetDecided(), Site: t.GetSite(),
			Code: t.GetCode(), Subject: t.GetSubject(), NeedsPerson: t.GetNeedsPerson(),
			Count: t.GetCount(), AtLeast: t.GetAtLeast(), Oldest: Time(t.GetOldest()), Example: history.InstanceID(t.GetExample()),
			Entities: t.GetEntities(), Filter: Filter(t.GetFilter()), Exact: t.GetExact(),
		})
	}
	for _, w := range m.GetWaits() {
		o.Waits = append(o.Waits, history.WaitCount{WaitsFor: w.GetWaitsFor(), Count: w.GetCount()})
	}
	for _, t := range m.GetLastHour() {
		o.LastHour = append(o.LastHour, history.Minute{
			Start: Time(t.GetStart()), Coverage: history.Coverage(t.GetCoverage()),
			Started: t.GetStarted(), Completed: t.GetCompleted(), Failed: t.GetFailed(), Waiting: t.GetWaiting(),
			TotalSeconds: t.GetTotalSeconds(), LongestSeconds: t.GetLongestSeconds(),
		})
	}
	return o
}

// FromOverview writes an overview.
func FromOverview(o history.Overview) *reprisev1.GetOverviewResponse {
	m := &reprisev1.GetOverviewResponse{ByStatus: o.ByStatus, MoreTroubles: int32(o.MoreTroubles), NodeProblems: o.NodeProblems}
	for _, t := range o.Troubles {
		m.Troubles = append(m.Troubles, &reprisev1.Trouble{
			Kind: t.Kind, Title: t.Title, Detail: t.Detail, Name: t.Name, Version: t.Version,
			Recorded: t.Recorded, Decided: t.Decided, Site: t.Site,
			Code: t.Code, Subject: text(t.Subject), NeedsPerson: t.NeedsPerson,
			Count: t.Count, AtLeast: t.AtLeast, Oldest: FromTime(t.Oldest), Example: string(t.Example),
			Entities: t.Entities, Filter: FromFilter(t.Filter), Exact: t.Exact,
		})
	}
	for _, w := range o.Waits {
		m.Waits = append(m.Waits, &reprisev1.WaitCount{WaitsFor: w.WaitsFor, Count: w.Count})
	}
	for _, t := range o.LastHour {
		m.LastHour = append(m.LastHour, &reprisev1.Minute{
			Start: FromTime(t.Start), Coverage: string(t.Coverage),
			Started: t.Started, Completed: t.Completed, Failed: t.Failed, Waiting: t.Waiting,
			TotalSeconds: t.TotalSeconds, LongestSeconds: t.LongestSeconds,
		})
	}
	return m
}

// CodeInUse reads which code is in use.
func CodeInUse(m *reprisev1.GetCodeInUseResponse) (uses []history.CodeUse) {
	for _, u := range m.GetUses() {
		uses = append(uses, history.CodeUse{Name: u.GetName(), Version: u.GetVersion(), Open: u.GetOpen(), Parked: u.GetParked(), AtLeast: u.GetAtLeast(), Workers: int(u.GetWorkers()),
			Edition2: u.GetEdition2(), NoEdition: u.GetNoEdition(), Schedules: u.GetSchedules()})
	}
	return uses
}

// FromCodeInUse writes which code is in use.
func FromCodeInUse(uses []history.CodeUse) *reprisev1.GetCodeInUseResponse {
	m := &reprisev1.GetCodeInUseResponse{}
	for _, u := range uses {
		m.Uses = append(m.Uses, &reprisev1.CodeUse{Name: u.Name, Version: u.Version, Open: u.Open, Parked: u.Parked, AtLeast: u.AtLeast, Workers: int32(u.Workers),
			Edition2: u.Edition2, NoEdition: u.NoEdition, Schedules: u.Schedules})
	}
	return m
}
