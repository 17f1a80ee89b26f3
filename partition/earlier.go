package partition

import (
	"slices"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/pack"
	"github.com/reprise-run/reprise/partition/internal/rows"
)

// If the task hub keeps executions, a continue-as-new leaves the history where it is, adds the last episode, and lists
// it in the record. Such a history never changes again, and shares no payload with another one. Only people read it.
// In any task hub, the same is done for an execution with a step to check, also if another run replaces it, and for
// one that a restart replaces. A rewind cuts the history in place, so it lists a copy.

const (
	// maxEarlierBytes bounds the histories of an instance's earlier executions. The newest one stays whatever its size.
	maxEarlierBytes = 128 << 20
	// maxReplaced is how many executions stay that rewinds and restarts have replaced.
	maxReplaced = 10
)

// Earlier is an execution that has continued as new or was replaced, and whose history is still stored.
type Earlier struct {
	history.EarlierExecution
	historyOf                  history.ExecutionID
	episodes, saved, savedSent int64
	carried                    []history.Untaken // see [carriedNames]
	compact                    bool              // see [HistoryUse]
}

// record returns what the record of the execution said about its history.
func (e Earlier) record() *Record {
	return &Record{
		Execution: e.ID, Rewinds: Rewinds{HistoryOf: e.historyOf}, Status: history.ContinuedAsNew, Listing: ToBeListed, // so Bytes is right
		HistoryUse: HistoryUse{Episodes: e.episodes, Events: e.Events, Bytes: e.Bytes, Saved: e.saved, SavedSent: e.savedSent, compact: e.compact}, Messages: Messages{Untaken: e.carried},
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
	if t.KeepExecutions == 0 && !next.needs(r.Execution) || t.OnlySetup { // that would store each input twice more
		err = deleteHistory(s, a, r)
	} else {
		var last Earlier
		last, err = closeHistory(s, a, r, t)
		stay = append(slices.Clip(stay), last)
	}
	if err != nil {
		return nil, err
	}
	return trimEarlier(s, a, stay, t.KeepExecutions, maxReplaced, next, history.NextExecution(r.Execution))
}

// trimEarlier deletes all executions but those with steps to check, the newest replaced that a rewind or a restart has
// replaced, and the newest keep of the others. If the rest is too large, those with steps go last.
func trimEarlier(s Store, a Address, all []Earlier, keep, replaced int, c *checks, present history.ExecutionID) (stay []Earlier, err error) {
	var gone []Earlier
	for _, e := range slices.Backward(all) {
		room := &keep
		if e.ReplacedBy != "" {
			room = &replaced
		}
		if *room--; (*room >= 0 || c.needs(e.ID)) && !e.isInTheWayOf(present) {
			stay = append(stay, e)
		} else {
			gone = append(gone, e)
		}
	}
	slices.Reverse(stay)
	slices.Reverse(gone)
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

// isInTheWayOf reports whether an execution has the same ID, or may store its history under the same keys. That can
// happen because a caller can choose the ID.
func (e Earlier) isInTheWayOf(present history.ExecutionID) bool {
	name := e.record().StoredAs()
	return e.ID == present || name == present || name == shortName(present)
}

// ReplaceInstance is [DeleteInstance] for a run that the new record r replaces. r gets the executions whose steps to
// check it has inherited.
func ReplaceInstance(s Store, a Address, old, r *Record) (err error) {
	if err := deleteAllButHistories(s, a, old); err != nil {
		return err
	}
	all := old.Earlier
	if old.Episodes > 0 {
		all = append(slices.Clip(all), endedExecution(old))
	}
	r.Earlier, err = trimEarlier(s, a, all, 0, 0, r.checks, r.Execution)
	return err
}

// RestartInstance is [ReplaceInstance] for a restart. r also gets the old execution, and those that this one has
// replaced. It needs [history.RerunLevel].
func RestartInstance(s Store, a Address, old, r *Record) (err error) {
	if err := deleteAllButHistories(s, a, old); err != nil {
		return err
	}
	all := append(slices.Clip(old.Earlier), replacedExecution(old, history.Restart, r.Execution))
	r.Earlier, err = trimEarlier(s, a, all, 0, maxReplaced, r.checks, r.Execution)
	return err
}

// endedExecution describes an execution that has ended.
func endedExecution(r *Record) Earlier {
	shown := history.EarlierExecution{ID: r.Execution, Version: r.Version, Ended: r.Completed, Events: r.Events, Bytes: r.Bytes}
	return Earlier{shown, r.HistoryOf, r.Episodes, r.Saved, r.SavedSent, nil, r.compact}
}

// replacedExecution is [endedExecution] for a rewind or a restart.
func replacedExecution(r *Record, by history.Action, next history.ExecutionID) Earlier {
	e := endedExecution(r)
	e.ReplacedBy, e.Next, e.Status, e.Release = by, next, r.Status, r.Releases.Last
	for _, u := range r.Untaken {
		e.carried = append(e.carried, history.Untaken{Name: u.Name, Update: u.Update})
	}
	return e
}

// copyOf returns the name under which a rewind stores the old history of an execution.
func copyOf(r *Record) history.ExecutionID { return r.Execution + "/old" }

// keepExecution copies the history before a rewind cuts it, and lists the copy. The record must be the old one.
// [RewindStaged] makes the copy itself.
func (w *rewinding) keepExecution() (err error) {
	r, size := w.r, w.sizes[len(w.sizes)-1]
	switch {
	case w.staged:
	case size.bytes+r.Episodes*int64(len(historyKey(w.a, copyOf(r), 0))) > rows.UnsplitBytes:
		err = copyHistoryAhead(w.Store, w.a, r)
	default:
		err = copyHistory(w.Store, w.a, r)
	}
	if err != nil {
		return err
	}
	e := replacedExecution(r, history.Rewind, history.RewoundExecution(r.Execution))
	e.historyOf, e.compact, e.Bytes = copyOf(r), false, size.bytes // older releases did not count
	if !r.Status.Ended() {
		end := []history.Event{
			arrivedEvent(w.now, history.OrchestratorStarted{}),
			arrivedEvent(w.now, &history.ExecutionCompleted{Status: history.Terminated, Result: history.Payload(`"stopped by a rewind"`)}),
		}
		row := history.EncodeEvents(end)
		rows.Set(w, historyKey(w.a, e.historyOf, e.episodes), row)
		e.Status, e.Ended, e.episodes, e.Events, e.Bytes = history.Terminated, w.now, e.episodes+1, e.Events+int64(len(end)), e.Bytes+int64(len(row))
	}
	r.Earlier, err = trimEarlier(w, w.a, append(slices.Clip(r.Earlier), e), len(r.Earlier), maxReplaced, r.checks, e.Next)
	return err
}

// copyHistoryAhead is [copyHistory] for a long history. A marker stands for the copy until the entry that lists it.
func copyHistoryAhead(s Store, a Address, r *Record) error {
	marker := rows.UnfinishedKey(a.Partition, historyPrefix(a, copyOf(r)))
	s.WriteAhead(marker, rows.EmptyValue)
	defer s.Delete(marker)
	return copyHistory(allAhead{s}, a, r)
}

// copyHistory copies the rows of a history to [copyOf].
func copyHistory(s Store, a Address, r *Record) (err error) {
	for next := []byte{}; next != nil && err == nil; {
		next, err = copyPage(s, a, r, next)
	}
	return err
}

// copyPage copies some of them. from and next are ends of their keys; next is nil after the last page.
func copyPage(s Store, a Address, r *Record, from []byte) (next []byte, _ error) {
	var page [][2][]byte
	prefix, to, size := historyPrefix(a, r.StoredAs()), historyPrefix(a, copyOf(r)), 0
	err := s.Scan(slices.Concat(prefix, from), rows.PrefixEnd(prefix), func(key, value []byte) bool {
		if size >= rows.PieceBytes {
			next = slices.Clone(key[len(prefix):])
			return false
		}
		page, size = append(page, [2][]byte{slices.Concat(to, key[len(prefix):]), slices.Clone(value)}), size+len(key)+len(value)
		return true
	})
	for _, row := range page {
		s.Set(row[0], row[1])
	}
	return next, err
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
	return Earlier{shown, r.HistoryOf, r.Episodes, r.Saved, r.SavedSent, carriedNames(t.Episode), r.compact}, err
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
	n := 10
	if e.ReplacedBy != "" || e.compact {
		n = pack.Count(14, e.Job != "", e.Point != "", e.compact)
	}
	c.Array(n, 10, 14, 15, 16, 17)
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
	pack.Text(c, &e.ReplacedBy)
	pack.Text(c, &e.Next)
	pack.Number(c, &e.Status)
	pack.Text(c, &e.Release)
	pack.Text(c, &e.Job)
	pack.Text(c, &e.Point)
	c.Bool(&e.compact)
}
