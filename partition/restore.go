package partition

import (
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/freeze"
	"github.com/reprise-run/reprise/internal/pack"
	"github.com/reprise-run/reprise/partition/internal/rows"
)

// A backup is a cut through a cluster that went on afterwards, and may still run. A new cluster
// that begins from the cut must not count on what happened after it, and must not take anything
// from the old cluster: no token and no request that a client first sent there.

// RestoreRow returns the value of a row from a backup as a new cluster needs it, or false if the
// new cluster must not have the row.
func RestoreRow(key, value []byte) (_ []byte, keep bool, err error) {
	if len(key) < rows.TableHeader {
		return nil, false, rows.ErrShortKey
	}
	switch Table(key[rows.TableHeader-1]) {
	case TableMeta:
		m, err := DecodeMeta(value)
		m.Counts = nil // timers will be missing; the leader counts them again
		m.Freeze, m.Thawed = freeze.State{}, time.Time{}
		return m.Encode(), true, err
	case TableActivities:
		if isLoneKey(key) { // it has nothing that a restore changes
			break
		}
		a, err := DecodeActivity(value)
		if err != nil || !a.restore() {
			return value, true, err
		}
		return a.Encode(), true, nil
	case TableTimers:
		t, err := ParseTimer(key)
		return value, t.Kind != OutsideTimer, err
	case TableRestored:
		return nil, false, nil // of an earlier restore
	}
	return value, true, nil
}

// ContinueRow is [RestoreRow] for the backup of a frozen cluster that has done nothing since. That cluster has begun
// no attempt and taken no token after the cut, so activities and their timers stay as they are.
func ContinueRow(key, value []byte) (_ []byte, keep bool, err error) {
	if len(key) >= rows.TableHeader && (TableOf(key) == TableActivities || TableOf(key) == TableTimers) {
		return value, true, nil
	}
	return RestoreRow(key, value)
}

// restore changes a pending activity for a new cluster, and reports whether it needs that. An
// attempt that waits for completion by its token is given up, so that the activity gets another
// one with a new token. An activity that runs at most once will fail: the old cluster may have
// begun it after the cut.
func (a *Activity) restore() bool {
	outside := !a.Outside.IsZero()
	if outside {
		a.Outside, a.OutsideDeadline, a.OutsideLimit = history.Fence{}, time.Time{}, time.Time{}
		a.MayHaveActed = true
	}
	begins := a.Options != nil && a.Options.AtMostOnce && a.MayHaveBegun.IsZero()
	if begins {
		a.MayHaveBegun = history.Fence{N: 1} // no attempt has the epoch 0
	}
	waited := a.WaitedIn != 0
	a.WaitedIn, a.Waits = 0, false
	return outside || begins || waited
}

// Restoration says when a partition was restored from a backup. It is zero if it never was.
type Restoration struct {
	At time.Time
	// AnswersSince is from when on the partition knows of all requests that were executed. It is At, unless the
	// old cluster was frozen: then it is what it was there.
	AnswersSince time.Time
}

// Seamless reports whether the partition continues one of a frozen cluster.
func (r Restoration) Seamless() bool { return !r.AnswersSince.Equal(r.At) }

// Row returns the row that has r. It comes after all others.
func (r Restoration) Row(partition uint32) (key, value []byte) {
	c := pack.NewRecord(24, pack.Count(1, r.Seamless()))
	c.Time(&r.At)
	c.Time(&r.AnswersSince)
	return rows.TableKey(partition, TableRestored, 0), c.W.Bytes()
}

// DecodeRestoration reads the value of [Restoration.Row].
func DecodeRestoration(value []byte) (r Restoration, err error) {
	c := pack.OpenRecord(value)
	c.Time(&r.At)
	r.AnswersSince = r.At
	c.Time(&r.AnswersSince)
	return r, c.Close()
}

// ReadRestoration returns the restoration of a partition.
func ReadRestoration(r Reader, partition uint32) (Restoration, error) {
	value, err := r.Get(rows.TableKey(partition, TableRestored, 0))
	if err != nil || value == nil {
		return Restoration{}, err
	}
	return DecodeRestoration(value)
}

// RestoredRow is [Restoration.Row] for the backup of a cluster that went on.
func RestoredRow(partition uint32, at time.Time) (key, value []byte) {
	return Restoration{at, at}.Row(partition)
}
