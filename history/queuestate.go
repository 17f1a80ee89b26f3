package history

import "time"

// QueueState is a queue as operators see it.
type QueueState struct {
	Name string `json:"name"`
	// Declared are the limits of the code. Nil: no code has declared any.
	Declared *QueueLimits `json:"declared,omitempty"`
	// Set is what operators have set. It wins over Declared.
	Set QueueSettings `json:"set"`
	// Limits are those that apply.
	Limits QueueLimits `json:"limits"`
	// Holding counts the runs that have a place, Waiting those that wait for one, and Keys their keys.
	Holding int64 `json:"holding"`
	Waiting int64 `json:"waiting"`
	Keys    int64 `json:"keys"`
}

// QueueSettings are what operators have set for a queue or for one of its keys. A nil limit is not set; 0 is no limit.
type QueueSettings struct {
	PerKey     *int `json:"perKey,omitempty"`
	InAll      *int `json:"inAll,omitempty"` // not for a key
	MaxWaiting *int `json:"maxWaiting,omitempty"`
	// Paused: no run gets a place. Those that have one keep it.
	Paused bool `json:"paused,omitempty"`
}

// QueueKeyState is a key of a queue that has runs or settings.
type QueueKeyState struct {
	Key     string        `json:"key"`
	Set     QueueSettings `json:"set"`
	Places  int           `json:"places,omitempty"` // the limit that applies; 0: none
	Holding int64         `json:"holding"`
	Waiting int64         `json:"waiting"`
}

// QueuedRun is a run that has a place, or waits for one.
type QueuedRun struct {
	Instance InstanceID `json:"instanceId"`
	Key      string     `json:"key"`
	Since    time.Time  `json:"since"`
	Priority int        `json:"priority,omitempty" msgpack:",omitempty"`
	// Returning is set if it has given its place up, and waits to get one back.
	Returning bool `json:"returning,omitempty"`
	// Evicted is set if it was asked to end, for a newer run.
	Evicted bool `json:"evicted,omitempty"`
	// Ending is set if it has ended, and keeps its place until its activities have returned.
	Ending bool `json:"ending,omitempty"`
}

// QueueQuery asks for a queue and a page of its keys, or for one key and its runs.
type QueueQuery struct {
	Queue string  `json:"queue"`
	Key   *string `json:"key,omitempty"`
	// ByBacklog asks for the keys with the most waiting runs first. Keys move in that order, so a later page may repeat or
	// miss one. It has no effect if the queue has more than 50,000 keys, or if From is a key.
	ByBacklog bool `json:"byBacklog,omitempty" msgpack:"-"`
	// From is the first key of the page, or Next of the page before.
	From string `json:"from,omitempty"`
	// Max bounds each list of the answer. 0: 100.
	Max int `json:"max,omitempty"`
}

// QueueDetail answers a [QueueQuery].
type QueueDetail struct {
	QueueState
	// KeyStates are sorted by key, or by their waiting runs if ByBacklog is set. Next is From of the next page; empty: there is none.
	KeyStates []QueueKeyState `json:"keyStates"`
	ByBacklog bool            `json:"byBacklog,omitempty" msgpack:"-"`
	Next      string          `json:"next,omitempty"`
	// Holders and Waiters are the first runs of the key, if the query names one. Waiters are in their order, the highest
	// priority first.
	Holders []QueuedRun `json:"holders,omitempty"`
	Waiters []QueuedRun `json:"waiters,omitempty"`
	// Declarers does not reach clients.
	Declarers Declarers `json:"-" msgpack:",omitempty"`
}

// QueueChange changes a queue, or one of its keys. What is nil stays as it is.
type QueueChange struct {
	Queue string  `json:"queue"`
	Key   *string `json:"key,omitempty"`
	// Declared replaces the limits of the code.
	Declared *QueueLimits `json:"declared,omitempty"`
	// Declarers replaces the releases that have declared the queue. Only nodes set it.
	Declarers *Declarers `json:"-" msgpack:",omitempty"`
	// Orchestrators declare the queue for their runs. Only nodes set it, from [SetupLevel] on.
	Orchestrators []string `json:"-" msgpack:",omitempty"`
	// Reset forgets the limits that operators have set, before the others apply. A pause stays.
	Reset      bool  `json:"reset,omitempty"`
	PerKey     *int  `json:"perKey,omitempty"`
	InAll      *int  `json:"inAll,omitempty"`
	MaxWaiting *int  `json:"maxWaiting,omitempty"`
	Paused     *bool `json:"paused,omitempty"`
	// Delete forgets the queue with its settings. That is refused while it has runs.
	Delete bool `json:"delete,omitempty"`
}

// QueueDeclaration is what a running program says about a queue.
type QueueDeclaration struct {
	Queue  string      `json:"queue"`
	Limits QueueLimits `json:"limits,omitzero"`
	// Orchestrators are those of the program that declare it for their runs.
	Orchestrators []string `json:"orchestrators,omitempty"`
	// Release is that of the program. Without one, the limits always apply.
	Release string `json:"release,omitempty"`
	// Again is set if the process has declared the queue before. Then it only takes over from another release.
	Again bool `json:"again,omitempty"`
}

// QueuePosition says why a run has no place yet.
type QueuePosition struct {
	Key      string `json:"key"`
	Priority int    `json:"priority,omitempty" msgpack:",omitempty"`
	// Number is its position among the waiting runs of its key, from 1. All with a higher priority count as ahead. 0: the
	// queue has not learned of it yet, has granted its place just now, or did not answer. With AtLeast, counting stopped there.
	Number  int64 `json:"number,omitempty"`
	AtLeast bool  `json:"atLeast,omitempty"`
	// Limit is the one that is reached, and Holders are the first of the runs that have those places.
	Limit   int          `json:"limit,omitempty"`
	Holders []InstanceID `json:"holders,omitempty"`
}

// The states of a run that waits for a place. The kind is [WaitsForQueue].
const (
	QueueKeyFull    CauseState = "key-full"     // all places of its key are taken
	QueueAllFull    CauseState = "all-full"     // all places of the queue are taken
	QueueKeyPaused  CauseState = "key-paused"   // an operator has paused its key
	QueuePaused     CauseState = "queue-paused" // an operator has paused the queue
	QueueUndeclared CauseState = "undeclared"   // neither code nor an operator has given the queue limits
	QueueRunEnding  CauseState = "run-ending"   // the holders have ended, but their activities may still run
	// QueueKeyUnknown: no worker has computed its key yet.
	QueueKeyUnknown CauseState = "key-unknown"
	// QueueBehindUnknown: that is so for an earlier start, which is the holder. Without one, the queue still looks for
	// such starts.
	QueueBehindUnknown CauseState = "behind-unknown"
)

// PlaceFreed is the state of a run that has given its place up, because it only waits. The kind is [WaitsForEvent] or
// [WaitsForUpdate].
const PlaceFreed CauseState = "place-freed"

// QueueGrace is how long a run that has ended keeps its place at most for an activity that was given up.
const QueueGrace = 30 * time.Second
