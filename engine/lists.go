package engine

import (
	"bytes"
	"cmp"
	"encoding/json"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/cespare/xxhash/v2"

	"github.com/reprise-run/reprise/history"
)

// If a release sorts a list, the code may start many new steps before it asks for a recorded input again. But the list
// usually comes from the input of the run, from a result or from an event. So a replay sees earlier that a recorded step
// was for one item of it, and is now for another.

const (
	// A replay keeps the input of the run, and the largest maxListPayloads other payloads up to maxListBytes.
	maxListPayloads = 8
	maxListBytes    = 1 << 20
	// maxListItems bounds the texts that are found in one of them.
	maxListItems = 20_000
	// An object with fewer keys may be a struct, and code may well pass the name of another field.
	minMapKeys = 8
)

// receivedLists has payloads that the code has got, while it is replayed. They are only read if an input has changed.
type receivedLists []*receivedList

type receivedList struct {
	payload history.Payload
	isInput bool
	// items says in which list a text is, by their hashes. It is 0 for a text that is not unique there, and so names no item.
	// The map is nil before it is needed.
	items map[uint64]uint64
}

// keepLists is called before each episode.
func (x *Execution) keepLists(arrived []history.Event) {
	lists := &x.inputs.displaced.lists
	if !x.replay.active {
		*lists = nil
		return
	}
	for _, events := range [][]history.Event{arrived, x.replay.recorded} {
		for _, e := range events {
			if p := history.PayloadOf(e.Body); len(p) >= len(`["a","b"]`) && len(p) <= maxListBytes && !e.IsSent() {
				lists.keep(p, e.Body.Kind() == history.KindExecutionStarted)
			}
		}
	}
}

func (all *receivedLists) keep(p history.Payload, isInput bool) {
	if len(*all) <= maxListPayloads {
		*all = append(*all, &receivedList{payload: p, isInput: isInput})
		return
	}
	others := *all
	if others[0].isInput {
		others = others[1:]
	}
	smallest := slices.MinFunc(others, func(a, b *receivedList) int { return cmp.Compare(len(a.payload), len(b.payload)) })
	if len(p) > len(smallest.payload) {
		*smallest = receivedList{payload: p}
	}
}

// haveBoth reports whether two inputs name different items of one list in the same field.
func (all receivedLists) haveBoth(a, b parts, plain func(history.Payload) history.Payload) bool {
	for path, one := range a {
		other, ok := b[path]
		if !ok || one == other {
			continue
		}
		for _, l := range all {
			if l.items == nil {
				l.read(plain(l.payload))
			}
			if list := l.items[one]; list != 0 && list == l.items[other] {
				return true
			}
		}
	}
	return false
}

func (l *receivedList) read(payload []byte) {
	l.items = make(map[uint64]uint64)
	var v any
	if bytes.ContainsAny(payload, "[{") && json.Unmarshal(payload, &v) == nil { // other codecs would need the type
		l.walk(1, v)
	}
}

// walk gives all items of a list one path.
func (l *receivedList) walk(path uint64, v any) {
	switch v := v.(type) {
	case map[string]any:
		for _, key := range slices.Sorted(maps.Keys(v)) {
			if len(v) >= minMapKeys {
				l.add(mix(path, 1), key)
			}
			l.walk(mix(path, xxhash.Sum64String(key)), v[key])
		}
	case []any:
		for _, item := range v {
			l.walk(mix(path, 2), item)
		}
	case string:
		l.add(path, v)
	}
}

// add leaves out amounts: a release may compute one that another item happens to have.
func (l *receivedList) add(list uint64, text string) {
	if _, err := strconv.ParseFloat(text, 64); err == nil && strings.Contains(text, ".") {
		return
	}
	sum := xxhash.Sum64String(text)
	if first, ok := l.items[sum]; ok && first == list {
		l.items[sum] = 0
	} else if !ok && len(l.items) < maxListItems {
		l.items[sum] = list
	}
}
