package partition

import (
	"slices"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/pack"
	"github.com/reprise-run/reprise/partition/internal/rows"
)

// If the task hub keeps executions, a continue-as-new leaves the history where it is, adds the last episode, and lists
// it in the record. Such a history never changes again, and shares no payload with another one. Only people read it.
// In any task hub, the same is done for an execution with a step to check, also if another run replaces it.

// maxEarlierBytes bounds the histories of an instance's earlier executions. The newest one stays whatever its size.
const maxEarlierBytes = 128 << 20

// Earlier is an execution that has continued as new or was replaced, and whose history is still stored.
type Earlier struct {
	history.EarlierExecution
	historyOf                  history.ExecutionID
	episodes, saved, savedSent int64
	carried                    []history.Untaken // see [carriedNames]
}

// record returns what the record of the execution said about its history.
func (e Earlier) record() *Record {
	return &Record{
		Execution: e.ID, Rewinds: Rewinds{HistoryOf: e.historyOf}, Status: history.ContinuedAsNew, Listing: ToBeListed, // so Bytes is right
		HistoryUse: HistoryUse{Episodes: e.episodes, Events: e.Events, Bytes: e.Bytes, Saved: e.saved, SavedSent: e.savedSent}, Messages: Messages{Untaken: e.carried},
	}
}

// Of returns the record with which to read the history of an execution; nil if that is not stored. The empty ID stands
// for the present one. The record of an earlier one has the status [history.ContinuedAsNew], and only describes the history.
func (r *Record) Of(e history.ExecutionID) *Record {
	if e == "" || e == r.Execution {
		return r
	}
	if i := slices.IndexFunc(r.Earlier, func(old Earlier) bool { return old.ID == e }); i >= 0 {
		return r.Earlier[i].record()
	}
	return nil
}

// retireHistory keeps or deletes the history of an execution that continues as new, and deletes the earlier ones that
// are too many. It returns those that stay. next are the steps to check of the next execution.
func retireHistory(s Store, a Address, r *Record, t Turn, next *checks) (stay []Earlier, err error) {
	stay = r.Earlier
	if t.KeepExecutions == 0 && !next.needs(r.Execution) || t.OnlyVersion { // that would store each input twice more
		err = deleteHistory(s, a, r)
	} else {
		var last Earlier
		last, err = closeHistory(s, a, r, t)
		stay = append(slices.Clip(stay), last)
	}
	if err != nil {
		return nil, err
	}
	return trimEarlier(s, a, stay, t.KeepExecutions, next, history.NextExecution(r.Execution))
}

// trimEarlier deletes all executions but the newest keep and those with steps to check. If the rest is too large, those
// with steps go last. A caller can choose the ID of an execution, so one may be in the way of the present one.
func trimEarlier(s Store, a Address, all []Earlier, keep int, c *checks, present history.ExecutionID) (stay []Earlier, err error) {
	var gone []Earlier
	for i, e := range all {
		if (i >= len(all)-keep || c.needs(e.ID)) && e.record().StoredAs() != present {
			stay = append(stay, e)
		} else {
			gone = append(gone, e)
		}
	}
	for len(stay) > 1 && earlierBytes(stay) > maxEarlierBytes {
		i := max(0, slices.IndexFunc(stay[:len(stay)-1], func(e Earlier) bool { return !c.needs(e.ID) }))
		gone = append(gone, stay[i])
		stay = slices.Delete(stay, i, i+1)
	}
	for _, e := range gone {
		if err := deleteHistory(s, a, e.record()); err != nil {
			return nil, err
		}
	}
	return stay, nil
}

// ReplaceInstance is [DeleteInstance] for a run that the new record r replaces. r gets the executions whose steps to
// check it has inherited.
func ReplaceInstance(s Store, a Address, old, r *Record) (err error) {
	if err := deleteAllButHistories(s, a, old); err != nil {
		return err
	}
	r.Earlier, err = trimEarlier(s, a, old.histories(), 0, r.checks, r.Execution)
	return err
}

// histories returns all stored executions of an ended run.
func (r *Record) histories() []Earlier {
	if r.Episodes == 0 {
		return r.Earlier
	}
	shown := history.EarlierExecution{ID: r.Execution, Version: r.Version, Ended: r.Completed, Events: r.Events, Bytes: r.Bytes}
	return append(slices.Clip(r.Earlier), Earlier{shown, r.HistoryOf, r.Episodes, r.Saved, r.SavedSent, nil})
}

// closeHistory records the episode in which an execution continues as new.
func closeHistory(s Store, a Address, r *Record, t Turn) (_ Earlier, err error) {
	events := recordedEvents(t)
	if err := recordEpisode(s, a, r, events, t, new(Effects)); err != nil {
		return Earlier{}, err
	}
	if r.Episodes++; r.Listing == NotListed {
		err = measureHistory(s, a, r)
	}
	shown := history.EarlierExecution{ID: r.Execution, Version: r.Version, Ended: t.Began, Events: r.Events + int64(len(events)), Bytes: r.Bytes}
	return Earlier{shown, r.HistoryOf, r.Episodes, r.Saved, r.SavedSent, carriedNames(t.Episode)}, err
}

// carriedNames lists the first names of the events and updates that an episode passes on to the next execution. More
// counts the others with that name.
func carriedNames(ep history.Episode) (names []history.Untaken) {
	add := func(name string, update bool) {
		if i := slices.IndexFunc(names, func(u history.Untaken) bool { return u.Name == name && u.Update == update }); i >= 0 {
			names[i].More++
		} else if len(names) < history.MaxUntaken {
			names = append(names, history.Untaken{Name: name, Update: update})
		}
	}
	for _, e := range ep.Carried {
		add(e.Name, false)
	}
	for _, u := range ep.CarriedUpdates {
		add(u.Name, true)
	}
	return names
}

func earlierBytes(all []Earlier) (n int64) {
	for _, e := range all {
		n += e.Bytes
	}
	return n
}

func (e *Earlier) fields(c *pack.Codec) {
	c.Array(10)
	pack.Text(c, &e.ID)
	pack.Text(c, &e.Version)
	c.Time(&e.Ended)
	pack.Text(c, &e.historyOf)
	for _, n := range [...]*int64{&e.Events, &e.Bytes, &e.episodes, &e.saved, &e.savedSent} {
		pack.Number(c, n)
	}
	rows.ItemsField(c, &e.carried, func(u *history.Untaken, c *pack.Codec) {
		c.Array(3)
		pack.Text(c, &u.Name)
		c.Bool(&u.Update)
		pack.Number(c, &u.More)
	})
}
