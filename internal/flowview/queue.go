package flowview

import (
	"errors"
	"fmt"
	"strings"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/parse"
)

// Setting is a limit or a rate that applies. Origin says who has set it; it is empty for the code.
type Setting struct{ Name, Value, Origin string }

// setting returns the value of the key if that is set, else that of the whole, else that of the code.
func setting[T any](name string, text func(T) string, declared T, whole, key *T) Setting {
	switch {
	case key != nil && whole != nil:
		return Setting{name, text(*key), "set for this key; others have " + text(*whole)}
	case key != nil:
		return Setting{name, text(*key), "set for this key; others have " + text(declared)}
	case whole != nil:
		return Setting{name, text(*whole), "set by an operator; the code says " + text(declared)}
	}
	return Setting{name, text(declared), ""}
}

// Limit returns a limit of a queue for people.
func Limit(n int) string {
	if n == 0 {
		return "no limit"
	}
	return fmt.Sprint(n)
}

// ParseLimit reads a limit of a queue: a number, or "none", which is 0. It refuses the number 0, because a person may
// mean "no runs" by it.
func ParseLimit(text string) (int, error) {
	if strings.EqualFold(strings.TrimSpace(text), "none") {
		return 0, nil
	}
	n, err := parse.Int[int32](text)
	switch {
	case err != nil:
		return 0, fmt.Errorf(`want a number or "none": %w`, err)
	case n < 1:
		return 0, errors.New(`want at least 1, or "none" for no limit; to let no run begin, pause the queue`)
	}
	return int(n), nil
}

// Key returns a key for people. Quotes mark those that would be invisible, or look like another one.
func Key(key string) string {
	if key == "" || key != strings.TrimSpace(key) || key[0] == '"' {
		return fmt.Sprintf("%q", key)
	}
	return key
}

// QueueKey returns one key of an answer. A key without runs and settings is not stored, but has limits.
func QueueKey(d history.QueueDetail, key string) history.QueueKeyState {
	for _, k := range d.KeyStates {
		if k.Key == key {
			return k
		}
	}
	return history.QueueKeyState{Key: key, Places: d.Limits.PerKey}
}

// QueueSettings returns the limits that apply to a key with the given settings.
func QueueSettings(q history.QueueState, key history.QueueSettings) []Setting {
	var code history.QueueLimits
	if q.Declared != nil {
		code = *q.Declared
	}
	all := []Setting{
		setting("Per key", Limit, code.PerKey, q.Set.PerKey, key.PerKey),
		setting("In all", Limit, code.InAll, q.Set.InAll, nil),
		setting("Max waiting", Limit, code.MaxWaiting, q.Set.MaxWaiting, key.MaxWaiting),
		{"When full", q.Limits.WhenFull.String(), ""},
	}
	if code.FreeWhileWaiting {
		all = append(all, Setting{"While waiting", "a run frees its place", ""})
	}
	return all
}

// QueueStatus returns "paused", "undeclared", "full" or "open".
func QueueStatus(q history.QueueState) string {
	switch {
	case q.Set.Paused:
		return "paused"
	case q.Declared == nil && q.Set.PerKey == nil && q.Set.InAll == nil:
		return "undeclared"
	case q.Limits.InAll > 0 && q.Holding >= int64(q.Limits.InAll):
		return "full"
	}
	return "open"
}

// QueueKeyStatus is like [QueueStatus] for a key. It also says what holds for the whole queue.
func QueueKeyStatus(q history.QueueState, k history.QueueKeyState) string {
	switch whole := QueueStatus(q); {
	case k.Set.Paused:
		return "paused"
	case whole == "paused", whole == "undeclared":
		return "queue " + whole
	case k.Places > 0 && k.Holding >= int64(k.Places):
		return "full"
	case whole == "full":
		return "queue full"
	}
	return "open"
}

// RunNote says what is special about a run in a queue; empty if nothing is.
func RunNote(r history.QueuedRun) string {
	switch {
	case r.Ending:
		return "has ended, but an activity may still run"
	case r.Evicted:
		return "canceled for a newer run"
	case r.Returning:
		return "returns, so it goes first"
	case r.Priority != 0:
		return fmt.Sprint("priority ", r.Priority)
	}
	return ""
}

// QueueOfRun returns the queue of a run, with its key and its priority if it has them.
func QueueOfRun(queue, key string, priority int) string {
	if key != "" {
		queue += fmt.Sprintf(", key %q", key)
	}
	if priority != 0 {
		queue += fmt.Sprint(", priority ", priority)
	}
	return queue
}
