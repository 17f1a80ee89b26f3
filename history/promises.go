package history

import "cmp"

// PromisesLevel is the format level from which a host hands back a call that lacks the [Promises] of its activity.
const PromisesLevel = 8

// Promises are the options of a bound activity that hold for every call, whoever makes it.
type Promises struct {
	AtMostOnce bool        `msgpack:",omitempty"`
	Limiter    *LimiterUse `msgpack:",omitempty"`
}

// Promises returns those among the options. There are none in nil.
func (o *TaskOptions) Promises() Promises {
	if o == nil {
		return Promises{}
	}
	return Promises{o.AtMostOnce, o.Limiter}
}

// KeptBy reports whether a call with some options needs no more. Its own limiter replaces the promised one.
func (p Promises) KeptBy(o *TaskOptions) bool {
	has := o.Promises()
	return (has.AtMostOnce || !p.AtMostOnce) && (has.Limiter != nil || p.Limiter == nil)
}

// AddTo returns options that keep the promises: o, or a copy of it.
func (p Promises) AddTo(o *TaskOptions) *TaskOptions {
	if p.KeptBy(o) {
		return o
	}
	with := *cmp.Or(o, &TaskOptions{})
	with.AtMostOnce, with.Limiter = with.AtMostOnce || p.AtMostOnce, cmp.Or(with.Limiter, p.Limiter)
	return &with
}

// failureOnce marks the unknown outcome of a call that has got AtMostOnce from the bound activity.
const failureOnce = "at-most-once"

// AsOnce returns a copy of f that no caller retries, with the mark that the activity runs at most once.
func (f *Failure) AsOnce() *Failure {
	with := f.marked(failureOnce, "the activity runs at most once")
	with.NonRetriable = true
	return with
}

// IsOnce reports whether f itself has the mark of [Failure.AsOnce]. It returns false for nil.
func (f *Failure) IsOnce() bool { return f.hasMark(failureOnce) }
