package partition

import (
	"slices"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/pack"
	"github.com/reprise-run/reprise/partition/internal/rows"
)

// If the task hub keeps executions, a continue-as-new leaves the history where it is, adds the last episode, and lists
// it in the record. Such a history never changes again, and shares no payload with another one. Only people read it.

// maxEarlierBytes bounds the histories of an instance's earlier executions. The newest one stays whatever its size.
const maxEarlierBytes = 128 << 20

// Earlier is an execution that has continued as new, and whose history is still stored.
type Earlier struct {
	history.EarlierExecution
	historyOf                  history.ExecutionID
	episodes, saved, savedSent int64
	carried                    []history.Untaken // see [carriedNames]
}

// record returns what the record of the execution said about its history.
func (e Earlier) record() *Record {
	return &Record{
		Execution: e.ID, HistoryOf: e.historyOf, Status: history.ContinuedAsNew, Listing: ToBeListed, // so Bytes is right
		Episodes: e.episodes, Events: e.Events, Bytes: e.Bytes, Saved: e.saved, SavedSent: e.savedSent, Untaken: e.carried,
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
// are too many. It returns those that stay.
func retireHistory(s Store, a Address, r *Record, t Turn) (stay []Earlier, err error) {
	stay = r.Earlier
	if t.KeepExecutions == 0 || t.OnlyVersion { // that would store each input twice more
		err = deleteHistory(s, a, r)
	} else {
		var last Earlier
		last, err = closeHistory(s, a, r, t)
		stay = append(slices.Clip(stay), last)
	}
	for err == nil && (len(stay) > t.KeepExecutions || len(stay) > 1 && earlierBytes(stay) > maxEarlierBytes) {
		stay, err = stay[1:], deleteHistory(s, a, stay[0].record())
	}
	return stay, err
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
