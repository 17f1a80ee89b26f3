package partition

import (
	"math"
	"slices"

	"github.com/reprise-run/reprise/history"
)

// Count calls add with the number of orchestrations that fit, in groups. It may add to a group several
// times. It returns After for the next search, as [Search.Find] does.
//
// The lengths of the lists say most of it. Then the number of orchestrations does not matter.
func (q Search) Count(r Reader, by history.GroupBy, add func(group string, n int64)) (next history.ListPosition, err error) {
	if by == history.GroupByFailure {
		if len(q.Filter.Status) > 0 && !slices.Contains(q.Filter.Status, history.Failed) {
			return next, nil
		}
		q.Filter.Status = []history.Status{history.Failed}
	}
	_, byTag := by.Tag()
	switch f := &q.Filter; {
	case by == history.GroupByFailure, byTag, q.After.ID != "", !q.onlyLists():
	case by != history.GroupByCause && f.WaitsFor == "":
		return next, q.eachList(r, func(l List, n int64) error {
			add(groupOf(by, l.Name, l.Listing.Status()), n)
			return nil
		})
	case f.Name != "" || len(f.Status) > 0 || q.WithoutParts: // what orchestrations wait for is not counted by these
	case by == history.NotGrouped, by == history.GroupByCause && f.WaitsFor == "":
		if done, err := q.countWaits(r, by, add); done || err != nil {
			return next, err
		}
	}
	m := &meter{Reader: r, most: maxSearchBytes}
	return q.find(m, func(a Address, rec *Record) (bool, error) { return true, countOne(m, a, rec, by, add) })
}

// onlyLists reports whether the filter has nothing but what the lists tell.
func (q Search) onlyLists() bool {
	f := &q.Filter
	return f.Failure == "" && f.Version == "" && f.Release == "" && f.IDPrefix == "" && len(f.Tags) == 0 && len(f.Where) == 0 && f.Parent == "" && !f.TopLevel &&
		f.Created.IsZero() && f.Changed.IsZero() && f.Completed.IsZero()
}

// countWaits counts by what orchestrations wait for, or those that wait for the same. It does nothing
// if too many of them move, because it must look at each of these.
func (q Search) countWaits(r Reader, by history.GroupBy, add func(string, int64)) (done bool, err error) {
	wait, err := q.wait()
	if err != nil {
		return false, err
	}
	if wait.Kind.WaitsForDismissal() {
		return true, readToDismiss(r, q.Partition, q.Hub, wait.Kind, func(w countedWait) error {
			add("", w.rows)
			return nil
		})
	}
	var moving sources
	rows := int64(0)
	err = q.eachList(r, func(l List, n int64) error {
		if !l.Listing.Moves() {
			return nil
		}
		if rows += n; rows > int64(q.MaxRows) { // too many
			return nil
		}
		return q.add(r, &moving, q.listSource(l, n))
	})
	if err != nil || rows > int64(q.MaxRows) {
		return false, err
	}
	err = ReadWaitTallies(r, q.Partition, q.Hub, func(w history.Wait, n int64) (bool, error) {
		switch {
		case w.Kind.WaitsForDismissal(), w == quietWait: // it is no cause
		case by == history.GroupByCause:
			add(w.String(), n)
		case w == wait:
			add("", n)
		}
		return true, nil
	})
	if err != nil {
		return false, err
	}
	_, err = q.merge(&meter{Reader: r, most: math.MaxInt}, moving, wait, func(a Address, rec *Record) (bool, error) { return true, countOne(r, a, rec, by, add) })
	return true, err
}

// countOne adds an orchestration to its groups.
func countOne(r Reader, a Address, rec *Record, by history.GroupBy, add func(string, int64)) error {
	switch by {
	case history.GroupByCause:
		waits, err := ReadWaits(r, a, rec)
		for _, w := range waits {
			if w != quietWait {
				add(w.String(), 1)
			}
		}
		return err
	case history.GroupByFailure:
		failure, err := ReadFailure(r, a, rec)
		add(failure.Group(), 1)
		return err
	}
	if key, byTag := by.Tag(); !byTag {
		add(groupOf(by, rec.Name, rec.ShownStatus()), 1)
	} else if value, ok := rec.Tags[key]; ok {
		add(key+"="+value, 1)
	} else {
		add(history.WithoutTag, 1)
	}
	return nil
}

func groupOf(by history.GroupBy, name string, status history.Status) string {
	switch by {
	case history.GroupByStatus:
		return status.String()
	case history.GroupByName:
		return name
	}
	return ""
}
