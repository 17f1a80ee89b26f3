package reprisetest

import (
	"crypto/sha256"
	"fmt"
	"math/bits"
	"math/rand/v2"
	"slices"
	"time"
)

// maxFaults limits the faults of a run. So each run ends, and shrink can try all subsets.
const maxFaults = 6

// faultKind says what happens to an attempt, or after a turn. The mildest kind comes first.
type faultKind int

const (
	noFault faultKind = iota
	lateResult
	lateStart
	crashBefore
	crashAfter
	doubleRun

	// The kinds from here on need an option. Those after stall can change how a correct run ends.
	stall
	cancelAtWait
	cancelBefore
	cancelDuring
	cancelAfter
	failStep
	loseAnswer
	loseLastAnswer
)

// fault is something that happens to an attempt of an activity, or after a turn.
type fault struct {
	kind  faultKind
	place string        // see [places]
	delay time.Duration // of lateResult, lateStart and stall
	top   bool          // a cancellation is for the top-level run, not for the child that has the place
	// milder are the milder faults that are possible in the same place, the mildest first.
	milder []fault
}

// String returns a sentence for the report.
func (f fault) String() string {
	run := "The run"
	if f.top {
		run = "The top-level run"
	}
	switch f.kind {
	case stall:
		return fmt.Sprintf("The run stalls for %v after %s, so messages and timers pile up.", f.delay, f.place)
	case cancelAtWait:
		return fmt.Sprintf("%s is canceled after %s.", run, f.place)
	case cancelBefore:
		return fmt.Sprintf("%s is canceled just as %s begins.", run, f.place)
	case cancelDuring:
		return fmt.Sprintf("%s is canceled while %s runs.", run, f.place)
	case cancelAfter:
		return fmt.Sprintf("%s is canceled after %s has run, and before its result arrives.", run, f.place)
	case failStep:
		return fmt.Sprintf("The call of %s fails without an effect, and is not retried.", f.place)
	case loseAnswer:
		return fmt.Sprintf("The answer of %s is lost after it has run.", f.place)
	case loseLastAnswer:
		return fmt.Sprintf("The answer of %s is lost after it has run, and it is not retried.", f.place)
	case lateResult:
		return fmt.Sprintf("The result of %s arrives %v late, so others can overtake it.", f.place, f.delay)
	case lateStart:
		return fmt.Sprintf("The start of %s is delayed by %v.", f.place, f.delay)
	case crashBefore:
		return fmt.Sprintf("The node crashes just before %s runs.", f.place)
	case crashAfter:
		return fmt.Sprintf("The node crashes after %s has run, and the result is lost.", f.place)
	default:
		return fmt.Sprintf("The node is cut off and replaced, so %s runs twice at the same time.", f.place)
	}
}

func (f fault) equal(other fault) bool {
	return f.kind == other.kind && f.place == other.place && f.delay == other.delay && f.top == other.top
}

// possibleFaults returns the faults for a place, the mildest first.
func possibleFaults(place string, longest time.Duration, atMostOnce bool) (all []fault) {
	add := func(kind faultKind, delay time.Duration) {
		all = append(all, fault{kind: kind, place: place, delay: delay, milder: all})
	}
	for _, kind := range []faultKind{lateResult, lateStart} {
		for _, delay := range lengths(longest) {
			add(kind, delay)
		}
	}
	add(crashBefore, 0)
	add(crashAfter, 0)
	if !atMostOnce {
		add(doubleRun, 0)
	}
	return all
}

// lengths returns the times to try for a delay or a stall, the shortest first.
func lengths(longest time.Duration) (all []time.Duration) {
	for _, part := range []time.Duration{60, 6, 1} {
		if d := (longest / part).Round(time.Millisecond); d > 0 {
			all = append(all, d)
		}
	}
	return all
}

// plan chooses a fault for a place, or the zero value. After a crash, a run comes to the same
// place again; earlier is the number of faults that it has had there.
type plan func(place string, earlier int, possible []fault) fault

// seeded returns a plan with a few faults for a test with the given number of attempts.
// Each choice depends on the seed and the place, but not on the order in which the run reaches
// the places.
func seeded(seed uint64, attempts int) plan {
	chance := min(float64(1+seed%4)/float64(attempts), 0.6)
	return func(place string, earlier int, possible []fault) fault {
		dice := rand.New(rand.NewChaCha8(sha256.Sum256(fmt.Appendf(nil, "%d %d %s", seed, earlier, place))))
		if dice.Float64() >= chance {
			return fault{}
		}
		// All kinds are equally likely, however many delays they have.
		kinds := slices.CompactFunc(slices.Clone(possible), func(a, b fault) bool { return a.kind == b.kind })
		kind := kinds[dice.IntN(len(kinds))].kind
		ofKind := slices.DeleteFunc(slices.Clone(possible), func(f fault) bool { return f.kind != kind })
		return ofKind[dice.IntN(len(ofKind))]
	}
}

// scripted returns a plan with these faults, as far as they are possible.
func scripted(faults []fault) plan {
	return func(place string, earlier int, possible []fault) fault {
		here := slices.DeleteFunc(slices.Clone(faults), func(f fault) bool { return f.place != place })
		if earlier < len(here) && slices.ContainsFunc(possible, here[earlier].equal) {
			return here[earlier]
		}
		return fault{}
	}
}

// shrink returns a failed run that needs each of its faults, and passes if one is milder.
func shrink(failed outcome, run func([]fault) outcome) outcome {
	for _, faults := range simpler(failed.faults) {
		if o := run(faults); o.failed {
			return shrink(o, run)
		}
	}
	return failed
}

// simpler returns all proper subsets of the faults, the smallest first. Then follow the lists
// in which one fault is milder.
func simpler(faults []fault) (lists [][]fault) {
	for set := range uint(1)<<len(faults) - 1 {
		var subset []fault
		for rest := set; rest != 0; rest &= rest - 1 {
			subset = append(subset, faults[bits.TrailingZeros(rest)])
		}
		lists = append(lists, subset)
	}
	slices.SortStableFunc(lists, func(a, b []fault) int { return len(a) - len(b) })
	for i, f := range faults {
		for _, milder := range f.milder {
			lists = append(lists, slices.Concat(faults[:i], []fault{milder}, faults[i+1:]))
		}
	}
	return lists
}
