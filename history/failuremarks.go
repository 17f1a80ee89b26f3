package history

import "slices"

// failureMark is one thing about a failure that code may decide on. Cutting a failure keeps each
// mark at least once, as far as there is room.
type failureMark struct {
	code string
	data bool   // with the value of the code's type
	typ  string // only types that Reprise itself reports
	// mayHaveActed and lostOutput stand for the field and the method of [Failure].
	mayHaveActed, lostOutput bool
}

// recognizedTypes are the types of failures that code can tell from others.
var recognizedTypes = []string{
	FailurePanic, FailureTimeout, FailureOutcomeUnknown, FailureTerminated, FailureCanceled, FailureExists,
	FailureTooDeep, FailureFlooded, FailureTooLarge, FailureNoHandler, FailureEnded, FailureStreamFull, failureTrouble,
}

// marks returns the marks of the failure itself.
func (f *Failure) marks() []failureMark {
	all := []failureMark{{code: f.Code}, {mayHaveActed: f.MayHaveActed}, {lostOutput: f.lostOutput()}}
	if f.Code != "" && f.Data != nil {
		all = append(all, failureMark{code: f.Code, data: true})
	}
	if slices.Contains(recognizedTypes, f.Type) {
		all = append(all, failureMark{typ: f.Type})
	}
	return slices.DeleteFunc(all, func(m failureMark) bool { return m == failureMark{} })
}

type failureMarks map[failureMark]bool

// add adds the marks of the failure itself, and reports whether one of them is new.
func (known failureMarks) add(f *Failure) bool {
	before := len(known)
	for _, m := range f.marks() {
		known[m] = true
	}
	return len(known) > before
}

func marksOf(f *Failure) failureMarks {
	known := failureMarks{}
	for one := range f.All() {
		known.add(one)
	}
	return known
}

// missingIn returns the parts of f with the marks that kept lacks. Those come first that leave the
// outcome unclear, because sagas depend on them.
func (f *Failure) missingIn(kept *Failure) []*Failure {
	known := marksOf(kept)
	var unclear, others []*Failure
	seen := map[*Failure]bool{} // a failure may be wrapped many times
	var visit func(*Failure)
	visit = func(one *Failure) {
		if seen[one] {
			return
		}
		seen[one] = true
		switch {
		case !known.add(one):
		case one.isUnclear():
			unclear = append(unclear, one)
		default:
			others = append(others, one)
		}
		for _, inner := range one.Inner {
			visit(inner)
		}
	}
	visit(f)
	return append(unclear, others...)
}

// leftOutText is the message of the failure that wraps the marked parts of what was cut off.
const leftOutText = "more errors, of which most are left out"

// maxMarkedTextBytes bounds the type and the message of such a part, each.
const maxMarkedTextBytes = 100

// addMissing adds the parts of f to kept that have the marks that it lacks, each in short form.
func (r *failureRoom) addMissing(kept, f *Failure) {
	known, last := marksOf(kept), kept
	const listBytes = failureNodeBytes + len(leftOutText)
	for _, one := range f.missingIn(kept) {
		short := &Failure{
			Type: validText(one.Type, maxMarkedTextBytes), Code: one.Code, Message: validText(one.Message, maxMarkedTextBytes),
			NonRetriable: one.NonRetriable, MayHaveActed: one.MayHaveActed,
		}
		size := short.Bytes()
		if len(one.Data)+len(one.Extra) <= r.data {
			short.Data, short.Extra = one.Data, one.Extra
		}
		if size+listBytes > r.text || !known.add(short) {
			continue
		}
		if last == kept || len(last.Inner) == MaxFailureInner-1 {
			list := &Failure{Message: leftOutText}
			last.Inner, last = append(last.Inner, list), list
			r.text -= listBytes
		}
		last.Inner = append(last.Inner, short)
		r.text, r.data = r.text-size, r.data-len(short.Data)-len(short.Extra)
	}
}
