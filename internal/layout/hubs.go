package layout

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/certs"
)

// MaxHubs is how many task hubs can have settings of their own. Every node has all of them in memory.
const MaxHubs = 1000

// ErrTooManyHubs: no more task hubs can have settings of their own.
var ErrTooManyHubs = errors.New("too many task hubs have settings of their own")

// ErrHubDeleted: the settings of a task hub cannot change while it is being deleted.
var ErrHubDeleted = errors.New("the task hub is being deleted")

// Settings are those of all task hubs, and the revocations. Backups contain them.
type Settings struct {
	// Hubs are task hubs with settings of their own, OtherHubs the settings of all others.
	Hubs      map[history.TaskHub]history.HubSettings `json:",omitempty"`
	OtherHubs history.HubSettings
	// Revoked are the certificates that all nodes refuse.
	Revoked certs.Revoked `json:",omitzero"`
	// Canaries stand apart, so that a task hub with one can still have the settings of all others.
	Canaries map[history.TaskHub]history.Canary `json:",omitempty"`
	// Withdrawn has the releases whose Go workers get no work, the newest last.
	Withdrawn map[history.TaskHub][]string `json:",omitempty"`
	// Moved has those of them whose runs other releases may take.
	Moved map[history.TaskHub][]string `json:",omitempty"`
	// Secret never changes. The idempotency keys of all task hubs follow from it.
	Secret history.Secret `json:",omitempty"`
}

// Hub returns the settings of a task hub.
func (l *Layout) Hub(name history.TaskHub) history.HubSettings {
	s, own := l.Hubs[name]
	if !own {
		s = l.OtherHubs
	}
	s.Canary = l.Canaries[name]
	return s
}

// WithCanary returns the layout with another canary for a task hub; the zero value: with none. A new share of the
// same release keeps Since, unless it ends a time without a share.
func (l *Layout) WithCanary(name history.TaskHub, c history.Canary) (*Layout, error) {
	switch old := l.Canaries[name]; {
	case l.Hubs[name].Deleted:
		return nil, ErrHubDeleted
	case c.Percent > 0 && l.IsWithdrawn(name, c.Release):
		return nil, fmt.Errorf("the release %q is withdrawn; give the repaired build a new name, or undo the withdrawal", c.Release)
	case c.IsSet() && !old.IsSet() && len(l.Canaries) >= MaxHubs:
		return nil, fmt.Errorf("%w: %d have a canary", ErrTooManyHubs, len(l.Canaries))
	case c.Release == old.Release && (old.Percent > 0 || c.Percent == 0):
		if c.Since = old.Since; c.Stopped.IsZero() {
			c.Stopped, c.Why = old.Stopped, old.Why
		}
	}
	return l.with(func(next *Layout) {
		next.Canaries = map[history.TaskHub]history.Canary{}
		maps.Copy(next.Canaries, l.Canaries)
		if next.Canaries[name] = c; !c.IsSet() {
			delete(next.Canaries, name)
		}
	}), nil
}

// WithHub returns the layout with new settings for a task hub; nil: those of all others. If fields are
// given, only these change. The empty name stands for all task hubs without settings of their own.
func (l *Layout) WithHub(name history.TaskHub, settings *history.HubSettings, fields ...history.HubField) (*Layout, error) {
	if l.Hubs[name].Deleted && (settings == nil || !settings.Deleted) {
		return nil, ErrHubDeleted
	}
	if settings != nil && len(fields) > 0 {
		changed, err := l.Hub(name).With(*settings, fields...)
		if err != nil {
			return nil, err
		}
		settings = &changed
	}
	if settings != nil {
		settings = new(*settings)
		settings.Canary = history.Canary{}
	}
	if _, own := l.Hubs[name]; !own && name != "" && settings != nil && len(l.Hubs) >= MaxHubs {
		return nil, fmt.Errorf("%w: %d have", ErrTooManyHubs, len(l.Hubs))
	}
	return l.with(func(next *Layout) {
		if name == "" {
			next.OtherHubs = history.HubSettings{}
			if settings != nil {
				next.OtherHubs = *settings
			}
			return
		}
		next.Hubs = maps.Clone(l.Hubs)
		if settings == nil {
			delete(next.Hubs, name)
			return
		}
		if next.Hubs == nil {
			next.Hubs = make(map[history.TaskHub]history.HubSettings)
		}
		next.Hubs[name] = *settings
	}), nil
}

// DeletedHubs returns the task hubs that are being deleted, by name.
func (l *Layout) DeletedHubs() []history.TaskHub {
	var deleted []history.TaskHub
	for name, s := range l.Hubs {
		if s.Deleted {
			deleted = append(deleted, name)
		}
	}
	slices.Sort(deleted)
	return deleted
}

// WithoutDeletedHub returns the layout after a task hub was deleted; l itself if it is not being deleted.
func (l *Layout) WithoutDeletedHub(name history.TaskHub) *Layout {
	if !l.Hubs[name].Deleted {
		return l
	}
	return l.with(func(next *Layout) {
		next.Hubs, next.Canaries, next.Withdrawn = maps.Clone(l.Hubs), maps.Clone(l.Canaries), maps.Clone(l.Withdrawn)
		delete(next.Withdrawn, name)
		next.Moved = withReleases(l.Moved, name, nil)
		delete(next.Hubs, name)
		delete(next.Canaries, name)
	})
}
