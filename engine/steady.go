package engine

import (
	"encoding/binary"
	"math"
	"slices"
	"strconv"
	"time"

	"github.com/reprise-run/reprise/history"
)

// A step that runs later, or in another order, has other times of the clock and other new IDs in its input. It is still
// the same step: it keeps its key after a restore, and a replay recognizes it. So both use the steady form of an input,
// in which these values are replaced by how they were made. All else is data, and stays.
//
// Nothing marks a value that comes from the clock, so offsetOf has to guess. If in doubt, it takes a time for data.

const (
	// maxFreshIDs bounds the IDs that count as made for one step, and maxMadeIDs those that are known after their step.
	maxFreshIDs = 8
	maxMadeIDs  = 10_000
	// maxInherited bounds the values that are taken from the input of the run.
	maxInherited = 1000
	// recentReadings is how many readings of the clock a deadline is compared with.
	recentReadings = 256
	maxOffset      = 2 * 366 * 24 * time.Hour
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
func (h *Handle) NoteNewID(id string) {
	if o := &h.x.keys.origins; h.MayDecide() {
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
			o.made[id] = string(append(key[:], byte(i)))
		}
	}
	o.endFresh()
}

// steady returns the steady form of a text, which may be the text itself. inherited has further stand-ins, or is nil.
func (o *origins) steady(text []byte, inherited map[string]string) []byte {
	var out []byte
	copied := 0
	for v := nextValue(text, 0); v.from < v.to; v = nextValue(text, v.to) {
		found := text[v.from:v.to]
		standIn, ok := inherited[string(found)]
		if !ok {
			standIn, ok = o.standIn(v, found)
		}
		if ok {
			out = binary.AppendUvarint(append(append(out, text[copied:v.from]...), 0), uint64(len(standIn)))
			out, copied = append(out, standIn...), v.to
		}
	}
	if copied == 0 {
		return text
	}
	return append(out, text[copied:]...)
}

func (o *origins) standIn(v foundValue, text []byte) (string, bool) {
	switch v.form {
	case formOfID:
		if slices.Contains(o.fresh, string(text)) {
			return "new", true
		}
		standIn, ok := o.made[string(text)]
		return standIn, ok
	case formOfTime:
		if offset, ok := o.offsetOf(v.nanos, false); ok {
			return offset.String(), true
		}
	case formOfNumber:
		for _, unit := range timeUnits {
			if v.number > math.MaxInt64/unit {
				break
			}
			if offset, ok := o.offsetOf(v.number*unit, true); ok {
				return offset.String(), true
			}
		}
	}
	return "", false
}

// offsetOf returns what the code has added to a reading of the clock to get a time. The fewer digits the time has, the
// more easily it fits by chance, and so the more it takes.
func (o *origins) offsetOf(nanos int64, isNumber bool) (time.Duration, bool) {
	if len(o.clock) == 0 || nanos < o.clock[0]-int64(maxOffset) || nanos > o.clock[len(o.clock)-1]+int64(maxOffset) {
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

// inheritedValues returns stand-ins for what a parent or a client has taken from its own clock, or from NewID, and has put
// into the input of the run. It would pass other values after a restore, but in the same places.
func inheritedValues(input []byte) map[string]string {
	var all map[string]string
	for v := nextValue(input, 0); v.from < v.to && len(all) < maxInherited; v = nextValue(input, v.to) {
		if text := input[v.from:v.to]; all[string(text)] == "" && (v.form == formOfID || v.form == formOfTime && v.nanos%1e9 != 0) {
			if all == nil {
				all = make(map[string]string)
			}
			all[string(text)] = "#" + strconv.Itoa(len(all))
		}
	}
	return all
}
