package schedules

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/schedule"
)

const (
	// keepSearch is how long the result of a search is used again, if that has needed several pages.
	keepSearch = time.Minute
	// maxTroubles bounds the schedules that one search returns.
	maxTroubles = 20
)

// Differing finds the schedules that do not do what their code declares. The zero value is ready. It is safe for
// concurrent use.
type Differing struct {
	mu   sync.Mutex // guards kept
	kept map[history.TaskHub]search
}

type search struct {
	at    time.Time
	found []history.Trouble
}

// Troubles returns one for each such schedule. page returns the states of a task hub's schedules, by their entities.
func (d *Differing) Troubles(hub history.TaskHub, page func(cursor string) (_ map[history.InstanceID]history.Payload, next string, _ error)) ([]history.Trouble, error) {
	d.mu.Lock()
	maps.DeleteFunc(d.kept, func(_ history.TaskHub, s search) bool { return time.Since(s.at) > keepSearch })
	s, known := d.kept[hub]
	d.mu.Unlock()
	if known {
		return s.found, nil
	}
	pages := 0
	for cursor := ""; pages == 0 || cursor != ""; pages++ {
		states, next, err := page(cursor)
		if err != nil {
			return nil, fmt.Errorf("list the schedules: %w", err)
		}
		for _, id := range slices.Sorted(maps.Keys(states)) {
			if t, differs := troubleOf(id, states[id]); differs && len(s.found) < maxTroubles {
				s.found = append(s.found, t)
			}
		}
		cursor = next
	}
	if s.at = time.Now(); pages > 1 {
		d.mu.Lock()
		defer d.mu.Unlock()
		if d.kept == nil {
			d.kept = make(map[history.TaskHub]search)
		}
		d.kept[hub] = s
	}
	return s.found, nil
}

func troubleOf(entity history.InstanceID, state history.Payload) (t history.Trouble, differs bool) {
	var s struct{ Declared schedule.Declaration }
	if !bytes.Contains(state, []byte(schedule.Differs)) || json.Unmarshal(state, &s) != nil { // a list of schedules reports a damaged one
		return t, false
	}
	name, _ := schedule.NameOf(entity)
	return history.Trouble{
		Kind: history.TroubleSchedule, Title: fmt.Sprintf("schedule %q differs from its code", name), Name: name, Count: 1,
		Detail: fmt.Sprintf("Release %s declares other settings, but a deployment does not undo an operator's change. Reset the schedule, or change the code.", s.Declared.Release),
	}, s.Declared.Status == schedule.Differs
}
