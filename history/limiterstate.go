package history

import "time"

// LimiterState is a limiter as operators see it.
type LimiterState struct {
	Name string `json:"name"`
	// Declared are the rates of the code.
	Declared Rates `json:"declared"`
	// Set is what operators have set. It wins over Declared.
	Set RateSettings `json:"set"`
	// Rates are those that apply.
	Rates Rates `json:"rates"`
	// Hold closes all keys. Nil: there is none.
	Hold *Hold `json:"hold,omitempty"`
	// Waiting is about how many attempts wait for a permit.
	Waiting int64 `json:"waiting"`
}

// RateSettings are what operators have set for a limiter or for one of its keys. What is nil is not set.
type RateSettings struct {
	Calls *Quota `json:"calls,omitempty"`
	Units *Quota `json:"units,omitempty"`
	Burst *int64 `json:"burst,omitempty"`
}

// Hold says that a limiter grants nothing.
type Hold struct {
	// Until is its end. Zero: an operator has to end it.
	Until time.Time `json:"until,omitzero"`
	// Instance is the one whose activity has asked for it. Empty: an operator has.
	Instance InstanceID `json:"instanceId,omitempty"`
	// Reason is the beginning of that activity's error, or what the operator has said.
	Reason string `json:"reason,omitempty"`
}

// LimiterKeyState is a key of a limiter that is in use, or has settings.
type LimiterKeyState struct {
	Key   string       `json:"key"`
	Set   RateSettings `json:"set"`
	Rates Rates        `json:"rates"`
	Hold  *Hold        `json:"hold,omitempty"`
	// Calls and Units are what was granted in the last window of each.
	Calls   int64 `json:"calls"`
	Units   int64 `json:"units"`
	Waiting int64 `json:"waiting"`
}

// LimiterQuery asks for a limiter and a page of its keys, or one key.
type LimiterQuery struct {
	Limiter string  `json:"limiter"`
	Key     *string `json:"key,omitempty"`
	// From is the first key of the page.
	From string `json:"from,omitempty"`
	// Max bounds the page. 0: 100.
	Max int `json:"max,omitempty"`
}

// LimiterDetail answers a [LimiterQuery].
type LimiterDetail struct {
	LimiterState
	// KeyStates are sorted by key. Next is the first key of the next page; empty: there is none.
	KeyStates []LimiterKeyState `json:"keyStates"`
	Next      string            `json:"next,omitempty"`
}

// LimiterChange changes a limiter, or one of its keys. What is nil or zero stays as it is.
type LimiterChange struct {
	Limiter string  `json:"limiter"`
	Key     *string `json:"key,omitempty"`
	// Reset forgets the rates that operators have set, before Set applies. A hold stays.
	Reset bool         `json:"reset,omitempty"`
	Set   RateSettings `json:"set,omitzero"`
	// Hold closes it for HoldFor, or until Open if that is 0.
	Hold    bool          `json:"hold,omitempty"`
	HoldFor time.Duration `json:"holdFor,omitempty"`
	Reason  string        `json:"reason,omitempty"`
	// Open ends a hold, also one that an activity has asked for. Without a key, it ends those of all keys.
	Open bool `json:"open,omitempty"`
	// Delete forgets the limiter with its settings. Its next use creates it again.
	Delete bool `json:"delete,omitempty"`
}

// LimiterWait says why an attempt has no permit yet.
type LimiterWait struct {
	Limiter string `json:"limiter"`
	Key     string `json:"key,omitempty"`
	// Rates are those that apply, and Hold is set while the limiter is closed.
	Rates Rates `json:"rates"`
	Hold  *Hold `json:"hold,omitempty"`
}

// ActivityNeedsPermit is the state of an activity that waits for its limiter.
const ActivityNeedsPermit CauseState = "needs-permit"
