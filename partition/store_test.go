package partition

import (
	"bytes"
	"fmt"
	"strings"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/testing/memrows"
	"github.com/reprise-run/reprise/partition/internal/rows"
)

// mapStore is a store in memory that records what was written.
type mapStore struct {
	rows  memrows.Store
	trace []string
}

func newMapStore() *mapStore { return &mapStore{rows: map[string][]byte{}} }

func (m *mapStore) Get(key []byte) ([]byte, error) { return m.rows[string(key)], nil }

func (m *mapStore) Scan(from, to []byte, fn func(key, value []byte) bool) error {
	return m.rows.Scan(from, to, fn)
}

func (m *mapStore) Set(key, value []byte) {
	m.rows[string(key)] = value
	m.note("+ %s", Describe(key, value))
}

func (m *mapStore) Delete(key []byte) {
	delete(m.rows, string(key))
	m.note("- %s", Describe(key, nil))
}

func (m *mapStore) DeleteRange(from, to []byte) {
	m.rows.DeleteRange(from, to)
	m.note("- range of %s", Table(from[rows.TableHeader-1]))
}

func (m *mapStore) AddSize(key []byte, bytes int64) {
	t, err := DecodeTally(m.rows[string(key)])
	if err != nil {
		panic(err)
	}
	t.Bytes += bytes
	if m.rows[string(key)] = t.Encode(); t == (Tally{}) {
		delete(m.rows, string(key))
	}
}

func (m *mapStore) WriteAhead(key, value []byte) {
	m.rows[string(key)] = value
	m.note("ahead + %s", Describe(key, nil))
}

func (m *mapStore) note(format string, args ...any) {
	m.trace = append(m.trace, fmt.Sprintf(format, args...))
}

func (m *mapStore) clone() *mapStore {
	c := newMapStore()
	for k, v := range m.rows {
		c.rows[k] = bytes.Clone(v)
	}
	return c
}

func (m *mapStore) take() string {
	text := strings.Join(m.trace, "\n")
	m.trace = nil
	return text + "\n"
}

func event(body history.Body) history.Event {
	return history.Event{ID: history.NoID, Time: at(0), Body: body}
}
