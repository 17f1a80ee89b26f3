package queues

import (
	"fmt"
	"maps"
	"time"

	"github.com/reprise-run/reprise/internal/testing/memrows"
	"github.com/reprise-run/reprise/partition/internal/rows"
)

// mapStore is the store of partition 7. It records what was written.
type mapStore struct {
	memrows.Store
	trace []string
}

func newMapStore() *mapStore         { return &mapStore{Store: memrows.Store{}} }
func (s *mapStore) clone() *mapStore { return &mapStore{Store: maps.Clone(s.Store)} }

func (s *mapStore) Set(key, value []byte) {
	s.Store.Set(key, value)
	s.trace = append(s.trace, "+ "+describe(key, value))
}

func (s *mapStore) Delete(key []byte) {
	s.Store.Delete(key)
	s.trace = append(s.trace, "- "+describe(key, nil))
}

func (s *mapStore) DeleteRange(from, to []byte) {
	s.Store.DeleteRange(from, to)
	s.trace = append(s.trace, "- range of "+rows.TableOf(from).String())
}

func (s *mapStore) violations() (all []string, err error) {
	graces := 0
	for key := range s.Store {
		if rows.TableOf(key) == rows.TableTimers {
			graces++
		}
	}
	err = Check(s, 7, graces, func(format string, args ...any) { all = append(all, fmt.Sprintf(format, args...)) })
	return all, err
}

// describe panics for a row that is not one of a queue.
func describe(key, value []byte) string {
	text, err := Describe(key, value)
	if rows.TableOf(key) == rows.TableTimers {
		text, err = rows.DescribeTimer(key)
	}
	if err != nil {
		panic(err)
	}
	return text
}

func at(seconds float64) time.Time {
	return time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC).Add(time.Duration(seconds * float64(time.Second)))
}
