package engine

import (
	"bytes"
	"regexp"
	"strconv"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/steady"
)

// Code that runs again after a rewind reads a later time. If it puts that into the input of a step that has acted, the
// step must not act again. So two inputs are also the same if they differ only where both have a time of the clock.

// clockTimes are the times of the episodes that rewinds have removed, and those that the code has read since. Each
// is there as a Unix time in all steady.TimeUnits.
type clockTimes struct {
	unix map[int64]bool
	room int // for further times; there is none before the first rewind
}

// moreClockTimes is how many more episodes than before the code may need to repeat its steps.
const moreClockTimes = 30_000

func (c *clockTimes) add(t time.Time) {
	if c.room == 0 {
		return
	}
	c.room--
	for _, unit := range steady.TimeUnits {
		c.unix[t.UnixNano()/unit] = true
	}
}

// timeInText finds what may be a time: one in the form of RFC 3339, or a Unix time.
var timeInText = regexp.MustCompile(`\d{4}-\d\d-\d\dT[\d:.]+(Z|[+-]\d\d:\d\d)|\d{9,}`)

func (c clockTimes) has(text string) bool {
	if n, err := strconv.ParseInt(text, 10, 64); err == nil {
		return c.unix[n]
	}
	t, err := time.Parse(time.RFC3339Nano, text)
	for _, unit := range steady.TimeUnits {
		if err == nil && t.UnixNano()%unit == 0 && c.unix[t.UnixNano()/unit] {
			return true
		}
	}
	return false
}

// noteRewoundTimes is called with the events of an episode before its code runs.
func (kp *KeptSteps) noteRewoundTimes(arrived []history.Event) {
	for _, e := range arrived {
		if _, ok := e.Body.(*history.ExecutionRewound); !ok {
			continue
		}
		lost := kp.x.noteOf(e).Times
		kp.decisions.times = clockTimes{make(map[int64]bool), 2*len(lost) + moreClockTimes}
		for _, t := range lost {
			kp.decisions.times.add(t.Time)
		}
	}
}

// encryptedInputs are [Inputs] whose payloads may be encrypted.
type encryptedInputs interface {
	Plain(history.Payload) history.Payload
}

// undated is the [Inputs] that compares bytes, apart from the times of the clock.
type undated struct {
	times  clockTimes
	inputs Inputs // may be nil
}

func (undated) Type() any { return (*undated)(nil) }

func (u undated) Hash(p history.Payload) (uint64, bool, error) {
	return xxhash.Sum64(u.rest(p)), true, nil
}

func (u undated) Equal(a, b history.Payload) (bool, error) {
	return bytes.Equal(u.rest(a), u.rest(b)), nil
}

func (u undated) rest(p history.Payload) []byte {
	if inputs, ok := u.inputs.(encryptedInputs); ok {
		p = inputs.Plain(p)
	}
	return timeInText.ReplaceAllFunc(p, func(text []byte) []byte {
		if u.times.has(string(text)) {
			return []byte("\x00now")
		}
		return text
	})
}

// mayHaveActed returns the part of a group that has had its effect, or may have. The others lose nothing by a new key.
func (g *keptGroup) mayHaveActed() *keptGroup {
	if g.acted == nil {
		g.acted = &keptGroup{byType: make(map[any]*keptIndex)}
		for _, d := range g.all {
			if d.Done || d.Unclear || d.Intent.Kind == history.KindSubOrchestrationInstanceCreated {
				g.acted.all = append(g.acted.all, d)
			}
		}
	}
	return g.acted
}

// restoreTime gives a step its old input, because its key stands for that. One that keeps its outcome needs it, too: a later
// rewind may run it again. d and input may be nil.
func (d *keptDecision) restoreTime(input *history.Payload) {
	if d != nil && input != nil && d.otherTime {
		*input = d.Input
	}
}
