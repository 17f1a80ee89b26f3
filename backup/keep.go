package backup

import (
	"context"
	"errors"
	"strings"
	"time"
)

// idTime is the form of the time with which the ID of a backup begins, and so the names of its packs.
const idTime = "20060102T150405.000Z"

// timeOf returns the time in an ID or in the name of a pack; zero if it has none.
func timeOf(id string) time.Time {
	text, _, _ := strings.Cut(id, "-")
	at, _ := time.Parse(idTime, text)
	return at
}

// deletes reports whether a rule says which backups stay.
func (o Options) deletes() bool {
	return o.Keep > 0 || max(o.KeepAllFor, o.KeepHourlyFor, o.KeepDailyFor) > 0
}

// keep deletes the backups of a cluster that no rule keeps, except for the one with the ID self, from which
// ages count. It returns what it has deleted, and tells needed about the backups that it has read.
func (s storage) keep(ctx context.Context, cluster, self string, o Options, needed *needs) ([]string, error) {
	backups, err := s.entries(ctx, cluster)
	if err != nil {
		return nil, err
	}
	deleted, count := []string{}, o.Keep
	var newer time.Time // of the intact backup before this one in the list
	for _, e := range backups {
		at := timeOf(e.id)
		within := func(age time.Duration) bool { return age > 0 && timeOf(self).Sub(at) < age }
		lastOf := func(period time.Duration) bool { return !at.Truncate(period).Equal(newer.Truncate(period)) }
		m, err := s.load(ctx, e)
		switch {
		case err == nil:
			stays := count > 0 || within(o.KeepAllFor) || within(o.KeepHourlyFor) && lastOf(time.Hour) || within(o.KeepDailyFor) && lastOf(24*time.Hour)
			if count, newer = count-1, at; stays || e.id == self {
				needed.add(e.id, m)
				continue
			}
		case errors.Is(err, ErrNewerVersion), errors.Is(err, ErrNoBackup), e.id == self:
			continue
		case !errors.Is(err, ErrDamaged):
			return deleted, err
		case count > 0 || within(o.KeepAllFor): // no longer, because a damaged one keeps all packs from being deleted
			continue
		}
		if err := s.delete(ctx, manifestName(cluster, e.id)); err != nil {
			return deleted, err
		}
		deleted, needed.backups[e.id] = append(deleted, e.id), true
	}
	return deleted, nil
}
