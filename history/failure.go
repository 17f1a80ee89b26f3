package history

import (
	"iter"
	"slices"
	"strings"

	"github.com/reprise-run/reprise/internal/pack"
)

// Failure says how user code failed. It is data: it is recorded and it crosses nodes and
// languages. The authoring API turns it back into an error that works with errors.Is and
// errors.As.
type Failure struct {
	// Type is the error's Go type or, from other SDKs, its class name.
	Type string `json:"type,omitempty"`
	// Code identifies a registered sentinel error or error type. Empty: there is none.
	Code    string `json:"code,omitempty"`
	Message string `json:"message"`
	Stack   string `json:"stack,omitempty"`
	// NonRetriable ends retries at once.
	NonRetriable bool `json:"nonRetriable,omitempty"`
	// Data is the value of a registered error type, encoded by the user's codec.
	Data Payload `json:"data,omitempty"`
	// MayHaveActed: an attempt before the one that failed may have had its effect, because
	// it is not known how that attempt ended. It is also set if a full stream has replaced the outcome.
	MayHaveActed bool `json:"mayHaveActed,omitempty"`
	// Inner holds the wrapped errors. Joined errors have more than one.
	Inner []*Failure `json:"inner,omitempty"`
	// Activity is the activity that failed with this. Nil: none did, or a release before 0.2 recorded it.
	Activity *FailedActivity `json:"activity,omitempty"`
	// Extra holds the fields of a Durable Task message that this version does not know.
	// They are returned unchanged.
	Extra []byte `json:"extra,omitempty"`
}

// FailedActivity says which activity has failed. It stays in the failure when that is wrapped, and when it
// ends an orchestration or its parent.
type FailedActivity struct {
	Instance InstanceID `json:"instanceId"`
	TaskID   int32      `json:"taskId"`
	Name     string     `json:"name"`
	Attempts int32      `json:"attempts"`
}

// All yields the failure and those that it wraps, the outermost first. It yields nothing for nil.
func (f *Failure) All() iter.Seq[*Failure] {
	return func(yield func(*Failure) bool) { f.each(yield) }
}

func (f *Failure) each(yield func(*Failure) bool) bool {
	return f == nil || yield(f) && !slices.ContainsFunc(f.Inner, func(inner *Failure) bool { return !inner.each(yield) })
}

// Types of failures that Reprise itself reports.
const (
	FailurePanic   = "panic"
	FailureTimeout = "timeout"
	// FailurePending is not a failure: the activity's function has returned, and the attempt
	// will be completed from outside.
	FailurePending = "pending"
	// FailureOutcomeUnknown: the activity may have had its effect, and is not tried again.
	FailureOutcomeUnknown = "outcome-unknown"
	// FailureTerminated: the child was terminated.
	FailureTerminated = "terminated"
	// FailureCanceled: the child was canceled, or the context of an attempt was.
	FailureCanceled = "canceled"
	// FailureExists: the child was not started, because an instance has its ID.
	FailureExists = "instance-exists"
	// FailureTooDeep: the child was not started, because it would nest deeper than
	// [MaxDepth].
	FailureTooDeep = "too-deep"
	// FailureFlooded: the server ended the instance, because too many events of other
	// orchestrations wait for it. Or an entity refused a call, because too many operations
	// wait for it.
	FailureFlooded = "flooded"
	// FailureTooLarge: a payload was over its limit. Or the server ended an orchestrator
	// whose decisions in one episode were over their limit.
	FailureTooLarge = "payload-too-large"
	// FailureNoHandler: the code does not handle the update or query.
	FailureNoHandler = "no-handler"
	// FailureEnded: the orchestration ended before it replied to an update. An update that
	// is refused with this type never reached the code.
	FailureEnded = "ended"
)

func (f *Failure) fields(c *pack.Codec) {
	c.Array(pack.Count(8, f.MayHaveActed, f.Activity != nil), 8, 9, 10)
	pack.Text(c, &f.Type)
	pack.Text(c, &f.Code)
	pack.Text(c, &f.Message)
	pack.Text(c, &f.Stack)
	c.Bool(&f.NonRetriable)
	pack.Binary(c, &f.Data)
	innerFailures(c, &f.Inner)
	pack.Binary(c, &f.Extra)
	c.Bool(&f.MayHaveActed)
	pointer(c, &f.Activity)
}

func (a *FailedActivity) fields(c *pack.Codec) {
	c.Array(4)
	pack.Text(c, &a.Instance)
	pack.Number(c, &a.TaskID)
	pack.Text(c, &a.Name)
	pack.Number(c, &a.Attempts)
}

// maxStoredDepth is how deep failures nest in stored form. Deeper ones are not written.
const maxStoredDepth = 64

func innerFailures(c *pack.Codec, v *[]*Failure) {
	if !c.Next() {
		return
	}
	left := c.Left
	c.Depth++
	switch {
	case c.W != nil && c.Depth > maxStoredDepth:
		c.W.Array(0)
	case c.W != nil:
		c.W.Array(len(*v))
		for _, inner := range *v {
			element(c, &inner)
		}
	default:
		for n := c.R.Array(); n > 0 && c.R.Err() == nil; n-- {
			if c.Depth > maxStoredDepth {
				c.R.Fail("failure nests too deep")
				break
			}
			var inner *Failure
			element(c, &inner)
			*v = append(*v, inner)
		}
	}
	c.Depth--
	c.Left = left
}

// UnclearFailure is a type of [Failure] after which the failed code may have had its effect.
type UnclearFailure struct {
	Type string
	// Code is that of the authoring API's error for the type. User code may return this error
	// itself. Empty: there is none.
	Code string
}

// UnclearFailures are all types after which the failed code may have had its effect.
var UnclearFailures = []UnclearFailure{
	{FailurePanic, ""},
	{FailureTimeout, "reprise.timeout"},
	{FailureOutcomeUnknown, "reprise.outcome_unknown"},
	{FailureTerminated, "reprise.terminated"},
	{FailureCanceled, "reprise.canceled"},
	// With these two, the server may have ended a sub-orchestration in the middle of its work.
	{FailureFlooded, "reprise.flooded"},
	{FailureTooLarge, "reprise.too_large"},
}

// OutcomeUnclear reports whether the failed code may have had its effect, by this failure or
// one that it wraps.
func (f *Failure) OutcomeUnclear() bool {
	return f.isUnclear() || slices.ContainsFunc(f.Inner, (*Failure).OutcomeUnclear)
}

// isUnclear is like [Failure.OutcomeUnclear] for this failure alone.
func (f *Failure) isUnclear() bool {
	for _, unclear := range UnclearFailures {
		if f.Type == unclear.Type || f.Code != "" && f.Code == unclear.Code {
			return true
		}
	}
	return f.MayHaveActed || f.lostOutput()
}

// lostOutput reports whether a function has succeeded, but its output could not be encoded or
// decoded. The code and the text are those of the authoring API's PayloadError.
func (f *Failure) lostOutput() bool {
	return f.Code == "reprise.payload" && strings.HasPrefix(f.Message, "output of ")
}
