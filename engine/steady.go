package engine

import (
	"encoding/base32"
	"slices"
	"strconv"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/steady"
)

// A step that runs later, or in another order, has other times of the clock and other new IDs in its input. It is still
// the same step: it keeps its key after a restore, and a replay recognizes it. So both use a steady form of an input,
// in which stand-ins replace these values. All else is data, and stays.
//
// Nothing marks a time that comes from the clock. A replay has the recorded readings, so it can guess from the digits. A
// key must not: a restored run reads other times, and a guess that came out otherwise would repeat an effect. So a key
// leaves out all times, and steps that differ only in these are told apart by their order.

const (
	// maxFreshIDs bounds the IDs that count as made for one step, and maxMadeIDs those that are known after their step.
	maxFreshIDs = 8
	maxMadeIDs  = 10_000
	// maxInherited bounds the IDs that are taken from the input of the run.
	maxInherited = 1000
	// recentReadings is how many readings of the clock a deadline is compared with.
	recentReadings = 256
	// maxSortedBytes bounds the inputs whose fields are sorted for a key. That takes several times as long as the hash.
	maxSortedBytes = 64 << 10
)

// origins knows the values that the code has got from the execution.
type origins struct {
	// clock has the times that the code has read, in nanoseconds and in order.
	clock []int64
	// fresh has the IDs that the code has made since it has waited, or has started a step with a key.
	fresh []string
	// made has the stand-ins of IDs that were fresh at such a step.
	made map[string]string
}

func (o *origins) readClock(nanos int64) {
	if n := len(o.clock); n == 0 || o.clock[n-1] < nanos {
		o.clock = append(o.clock, nanos)
	}
}

// NoteNewID says that the code has made an ID.
func (ks *Keys) NoteNewID(id string) {
	if o := &ks.steps.origins; ks.x.handle.MayDecide() {
		o.fresh = append(slices.Delete(o.fresh, 0, len(o.fresh)/maxFreshIDs), id)
	}
}

// endFresh is called when the code waits or takes a message. That may decide which step comes next, so the IDs that it
// has made before are not made for that step.
func (o *origins) endFresh() { o.fresh = o.fresh[:0] }

// tieFresh lets the fresh IDs stand for the step that has got this key. It ignores the zero value.
func (o *origins) tieFresh(key history.StepKey) {
	if key.IsZero() {
		return
	}
	for i, id := range o.fresh {
		if o.made == nil {
			o.made = make(map[string]string)
		}
		if len(o.made) < maxMadeIDs {
			o.made[id] = base32.StdEncoding.EncodeToString(append(key[:], byte(i)))
		}
	}
	o.endFresh()
}

// steadyForm returns a steady form of a text, which may be the text itself. standIn returns false for data. JSON
// stays valid: an empty stand-in is written as a number that no encoder writes, and all others are in strings.
func steadyForm(text []byte, standIn func(v steady.Value, text []byte) (string, bool)) []byte {
	var out []byte
	copied := 0
	for v := steady.Next(text, 0); v.From < v.To; v = steady.Next(text, v.To) {
		if s, ok := standIn(v, text[v.From:v.To]); ok {
			if out, copied = append(out, text[copied:v.From]...), v.To; s == "" {
				out = append(out, "0e0"...)
			} else {
				out = append(append(append(out, '<'), s...), '>')
			}
		}
	}
	if copied == 0 {
		return text
	}
	return append(out, text[copied:]...)
}

// forKey returns the steady form for a key. The order of fields does not count, because a model or a new release may
// write the same call differently. inherited has the [inheritedIDs] of the run.
func (o *origins) forKey(input []byte, now time.Time, inherited map[string]string) []byte {
	if input = o.withStandIns(input, now, inherited); len(input) > maxSortedBytes {
		return input
	}
	return steady.Text(input, now)
}

func (o *origins) withStandIns(input []byte, now time.Time, inherited map[string]string) []byte {
	return steadyForm(input, func(v steady.Value, text []byte) (string, bool) {
		if v.Form != steady.ID {
			_, ok := v.TimeNear(now)
			return "", ok
		}
		if place, ok := inherited[string(text)]; ok {
			return place, true
		}
		return o.standInOfID(text)
	})
}

// forReplay returns the steady form in which a replay compares inputs.
func (o *origins) forReplay(input []byte, now time.Time) []byte {
	return steadyForm(input, func(v steady.Value, text []byte) (string, bool) {
		if v.Form == steady.ID {
			return o.standInOfID(text)
		}
		nanos, ok := v.TimeNear(now)
		if !ok {
			return "", false
		}
		offset, ok := o.offsetOf(nanos, v.Form == steady.Number)
		return offset.String(), ok
	})
}

func (o *origins) standInOfID(id []byte) (string, bool) {
	if slices.Contains(o.fresh, string(id)) {
		return "new", true
	}
	standIn, ok := o.made[string(id)]
	return standIn, ok
}

// offsetOf returns what the code has added to a reading of the clock to get a time. The fewer digits the time has, the
// more easily it fits by chance, and so the more it takes.
func (o *origins) offsetOf(nanos int64, isNumber bool) (time.Duration, bool) {
	if len(o.clock) == 0 {
		return 0, false
	}
	unit := time.Second
	for nanos%int64(unit) != 0 {
		unit /= 1000
	}
	// Appointments are at such times, and code that has slept until one reads it from the clock.
	appointed := nanos%int64(5*time.Minute) == 0
	if i, _ := slices.BinarySearch(o.clock, nanos); i < len(o.clock) && o.clock[i]-nanos < int64(unit) {
		return 0, isNumber || !appointed
	}
	readings := o.clock[max(len(o.clock)-recentReadings, 0):]
	if appointed {
		return 0, false
	} else if unit == time.Second {
		readings = readings[len(readings)-1:]
	}
	for _, reading := range slices.Backward(readings) {
		d := time.Duration(nanos - reading + reading%int64(unit))
		if d%time.Hour == 0 || d%time.Minute == 0 && 0 < d && d < time.Hour || d%time.Second == 0 && unit < time.Millisecond {
			return d, true
		}
	}
	return 0, false
}

// inheritedIDs returns stand-ins for the new IDs that a parent has put into the input of the run. It may pass other ones
// after a restore, but in the same places.
func inheritedIDs(input []byte) map[string]string {
	var all map[string]string
	for v := steady.Next(input, 0); v.From < v.To && len(all) < maxInherited; v = steady.Next(input, v.To) {
		if text := input[v.From:v.To]; v.Form == steady.ID && all[string(text)] == "" {
			if all == nil {
				all = make(map[string]string)
			}
			all[string(text)] = "#" + strconv.Itoa(len(all))
		}
	}
	return all
}
