package leader

import (
	"time"

	"github.com/reprise-run/reprise/history"
)

// Permits brings calls to the owners of limiters. The owner of a limiter is the leader of the slot of
// [history.LimiterOwner], which may be the caller itself. It is safe for concurrent use.
type Permits interface {
	// Ask sends a call, and calls done once, from any goroutine, perhaps before Ask returns. It does not block, and
	// the caller must not change the call afterwards. done must not block.
	//
	// The owner answers when it has permits for the call, when a newer call replaces it, when it knows that no permit
	// comes soon (see [PermitAnswer].Wait), or after [PermitCallWait]. It answers a call without demands as soon as it can.
	// Without an error, the call's corrections and hold are committed.
	//
	// After an error they may or may not be. Ask never repeats a call that may have arrived. The caller waits a moment
	// and sends a new one, with the hold and the positive corrections again. It drops the negative ones, because they
	// must not count twice.
	Ask(call PermitCall, done func(PermitAnswer, error))
}

// The bounds of a [PermitCall]. The owner refuses a larger one with [api.ErrInvalid].
const (
	MaxPermitDemands     = 64
	MaxPermitCosts       = 1024 // in all demands together
	MaxPermitCorrections = 256
	maxSettledPermits    = 2 * MaxPermitCosts
)

// StandbyLife is how long a standby permit may wait for a slot. The owner counts it as of the end of that time, until
// it is settled. So a window holds no more calls than the rates allow, whenever the permit is used.
const StandbyLife = time.Second

// PermitCallWait is how long a call waits at the owner at most, apart from the time of a commit.
const PermitCallWait = time.Second

// PermitCall tells the owner of a limiter all that one partition wants from one key at present.
type PermitCall struct {
	Hub     history.TaskHub
	Limiter string
	Key     string

	// From and Epoch name the calling leadership, and Number rises with each of its calls. A call replaces the demands
	// of an earlier one for the same key, so one without demands withdraws them. The corrections and the hold of every call count.
	// Permits that were being committed for the earlier call come with the answer to the later one.
	From   uint32
	Epoch  uint64
	Number uint64

	// Rates are those that the code declares, and Declared is when the activity that carries them was scheduled. The
	// owner keeps those with the latest time. If Declared is zero, the call declares nothing; a call with demands must declare.
	Rates    history.Rates
	Declared time.Time

	// Demands have one element for each priority, fairness key and kind of permit, in any order. If there are too many, the caller sends
	// those that it would serve first.
	Demands []PermitDemand
	// Waiting is about how many attempts of the partition wait for this key, with those that Demands leave out.
	Waiting int64

	// Settled is recorded before Corrections. After an error the caller drops it.
	Settled     []SettledPermit
	Corrections []CostCorrection
	// Hold is nil unless an activity has asked for one.
	Hold *HoldRequest
}

// PermitDemand stands for the attempts with one priority and fairness key that are next.
type PermitDemand struct {
	Priority    int32
	FairnessKey string
	// Costs has the cost of each attempt, in the order in which they would begin. It is not empty.
	Costs []int64
	// Since is when the first of them began to wait.
	Since time.Time
	// Standby says that no node has room for them now; see [StandbyLife]. The owner lets only a tenth of the rates wait for slots.
	Standby bool
}

// SettledPermit tells the owner about a permit that was not used, or about a standby permit that was.
type SettledPermit struct {
	// Granted is that of its [PermitAnswer].
	Granted time.Time
	Cost    int64
	Standby bool
	// Used is a time of the owner's clock, as of which the permit counts from now on. If it is zero, it no longer counts.
	Used time.Time
}

// CostCorrection says that attempts have spent more or less than their permits were for.
type CostCorrection struct {
	// Granted is [PermitAnswer].Granted of their permits, or [SettledPermit].Used. If it is zero, negative units are ignored.
	Granted time.Time
	// Units is what they have spent minus the costs of the permits. More counts from now on. Less is taken off what was
	// granted then.
	Units int64
}

// HoldRequest closes a key, unless it is closed for longer already.
type HoldRequest struct {
	// For is how much of the hold is left when the call is sent. The owner cuts it to [MaxActivityHold].
	For      time.Duration
	Instance history.InstanceID
	// Reason is the activity's error. The owner keeps its first [MaxHoldReasonBytes].
	Reason string
}

// The bounds of a hold.
const (
	MaxActivityHold    = 24 * time.Hour
	MaxHoldReasonBytes = 256
)

// PermitAnswer answers a [PermitCall]. A caller that still has demands calls again at once, unless Wait is set. For
// a moment, the owner keeps the turn of the demands that it has not met.
type PermitAnswer struct {
	// Permits count from the moment at which the owner has answered. Unless they are standby permits, they are used at once or given back.
	Permits []Permit
	// Granted names their batch in a [CostCorrection]. It is a time of the owner's clock.
	Granted time.Time

	// Rates are those that apply to the key. Hold is nil unless it is closed; its end is a time of the owner's clock.
	Rates history.Rates
	Hold  *history.Hold

	// Wait, if positive, is how long the caller need not call again for these demands: the key is closed, or its
	// next permit is far away. It ends a little before that permit, and is an hour at most. A correction that gives units back,
	// or a demand with a higher priority, is a reason to call earlier.
	Wait time.Duration
	// Version is the same for all keys of a limiter. It changes when its rates do, or an operator changes it or one of its keys; then
	// no earlier Wait is valid. So a caller whose keys all wait calls for one of them every few seconds, and for all if this has changed.
	Version int64
}

// Permit lets attempts with one priority and fairness key begin.
type Permit struct {
	Priority    int32
	FairnessKey string
	// Costs has one element for each attempt. They are the first of the demand's Costs, in this call or in one that it
	// has replaced. If an attempt with another cost uses one, the difference is a [CostCorrection].
	Costs   []int64
	Standby bool
}
