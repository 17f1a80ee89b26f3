package history

import "strings"

// Bounds of a recorded failure. The rest of a larger one is left out.
const (
	MaxFailureDepth = 32 // how deep failures nest
	MaxFailureInner = 32 // how many failures one of them wraps
	// MaxFailureTextBytes bounds the texts of a failure and of all that it wraps, together.
	// Most errors repeat the text of the error that they wrap.
	MaxFailureTextBytes = 64 << 10
	// MaxFailureDataBytes bounds their data, likewise together.
	MaxFailureDataBytes = 16 << 20
)

// failureNodeBytes is about how much a failure takes besides its texts and its data.
const failureNodeBytes = 64

// Bounded returns a copy of f that is within the bounds. It keeps the outermost failures and
// shortens texts with "…". Errors of user code may have any size, and a recorded failure is
// stored, sent and shown as a whole. It returns nil for nil.
//
// Of the failures that it leaves out, it keeps one for each code and for each type of this
// package, in short form. So code decides on the copy as it would on f. Types, messages and
// stacks become valid UTF-8.
func (f *Failure) Bounded() *Failure {
	if f == nil {
		return nil
	}
	return failureRoom{text: MaxFailureTextBytes, data: MaxFailureDataBytes}.bound(f)
}

// Bytes returns about how many bytes a failure takes. It returns 0 for nil.
func (f *Failure) Bytes() int {
	if f == nil {
		return 0
	}
	n := failureNodeBytes + len(f.Type) + len(f.Code) + len(f.Message) + len(f.Stack) + len(f.Data) + len(f.Extra) + f.Activity.bytes()
	for _, inner := range f.Inner {
		n += inner.Bytes()
	}
	return n
}

func (a *FailedActivity) bytes() int {
	if a == nil {
		return 0
	}
	return len(a.Instance) + len(a.Name)
}

// FailureIn returns the failure of an event, or nil.
func FailureIn(body Body) *Failure {
	switch b := body.(type) {
	case *ExecutionCompleted:
		return b.Failure
	case *TaskFailed:
		return b.Failure
	case *SubOrchestrationInstanceFailed:
		return b.Failure
	case *EntityOperationFailed:
		return b.Failure
	case *LocalTaskRun:
		return b.Failure
	case *UpdateCompleted:
		return b.Failure
	}
	return nil
}

// failureRoom is how many bytes are left within the bounds.
type failureRoom struct {
	text, data int
	noStacks   bool // stacks are left out
	cut        bool // a [failureMark] may have been left out
}

// bound returns a copy of as much of a failure as there is room for, with all its marks.
func (r failureRoom) bound(f *Failure) *Failure {
	first := r
	kept := first.take(f, 0)
	if !first.cut {
		return kept
	}
	missing := f.missingIn(kept)
	if len(missing) == 0 {
		return kept
	}
	text, data := r.text/4, 0 // reserved for what is missing
	for _, one := range missing {
		if size := len(one.Data) + len(one.Extra); data+size <= r.data {
			data += size
		}
	}
	r.text, r.data = r.text-text, r.data-data
	fewer := *f
	fewer.Inner = f.Inner[:min(len(f.Inner), MaxFailureInner-1)]
	kept = r.take(&fewer, 0)
	r.text, r.data = r.text+text, r.data+data
	r.addMissing(kept, f)
	return kept
}

// take returns a copy of as much of a failure as there is room for.
func (r *failureRoom) take(f *Failure, depth int) *Failure {
	kept := *f
	r.text -= failureNodeBytes
	if len(f.Code) > max(r.text/4, 0) {
		kept.Code, r.cut = "", true // a shortened code would be a different code
	}
	r.text -= len(kept.Code)
	kept.Type, kept.Message = r.brief(f.Type), r.brief(f.Message)
	r.cut = r.cut || kept.Type != f.Type || kept.lostOutput() != f.lostOutput()
	kept.Stack = ""
	if !r.noStacks {
		kept.Stack = r.brief(f.Stack)
	}
	kept.Data, kept.Extra = r.whole(f.Data), r.whole(f.Extra)
	if size := f.Activity.bytes(); size > r.text/4 {
		kept.Activity = nil
	} else {
		r.text -= size
	}
	kept.Inner = nil
	for i, inner := range f.Inner {
		if depth == MaxFailureDepth || i == MaxFailureInner || r.text < failureNodeBytes {
			r.cut = true
			break
		}
		kept.Inner = append(kept.Inner, r.take(inner, depth+1))
	}
	return &kept
}

// brief shortens a text to a quarter of the room, so that there is room for the wrapped
// failures.
func (r *failureRoom) brief(text string) string {
	text = validText(text, r.text/4)
	r.text -= len(text)
	return text
}

// validText returns a text as valid UTF-8 of at most limit bytes, or of "…" alone.
func validText(text string, limit int) string {
	const more = "…"
	limit = max(limit, len(more))
	if len(text) > limit {
		text = Shorten(text, limit-len(more))
	}
	if text = strings.ToValidUTF8(text, "\uFFFD"); len(text) > limit {
		text = Shorten(text, limit-len(more))
	}
	return text
}

// whole returns data if there is room for all of it, otherwise nil.
func (r *failureRoom) whole(data []byte) []byte {
	if len(data) > r.data {
		r.cut = true
		return nil
	}
	r.data -= len(data)
	return data
}
