package history

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/reprise-run/reprise/internal/pack"
)

// WhenFull says what a queue does with a new run whose key has no free place. The numbers are stored.
type WhenFull uint8

// The choices.
const (
	FullWaits         WhenFull = 0 // the run waits
	FullRefuses       WhenFull = 1 // the run is not started
	FullCancelsOldest WhenFull = 2 // the oldest run of the key is canceled, and the new one waits for its end
	// FullCancelsWithoutPlace is [FullCancelsOldest], and a run that has given its place up counts, too.
	FullCancelsWithoutPlace WhenFull = 3
)

var whenFullNames = [...]string{"wait", "refuse", "cancel-oldest", "cancel-without-place"}

// String returns "wait", "refuse", "cancel-oldest" or "cancel-without-place".
func (w WhenFull) String() string {
	if int(w) < len(whenFullNames) {
		return whenFullNames[w]
	}
	return fmt.Sprintf("when-full-%d", byte(w))
}

// Cancels reports whether a new run displaces older ones.
func (w WhenFull) Cancels() bool { return w == FullCancelsOldest || w == FullCancelsWithoutPlace }

// QueueLimits say how many runs a queue admits. 0: no limit.
type QueueLimits struct {
	// PerKey is the number of places for each key, InAll that for all keys together.
	PerKey int `json:"perKey,omitempty"`
	InAll  int `json:"inAll,omitempty"`
	// MaxWaiting is how many runs of one key may wait. Further ones are not started.
	MaxWaiting int `json:"maxWaiting,omitempty"`
	// WhenFull is for a new run whose key has no free place. 0: it waits. 1: it is refused. 2: the oldest run is canceled.
	// 3: likewise, and a run that has given its place up counts, too.
	WhenFull WhenFull `json:"whenFull,omitempty"`
	// FreeWhileWaiting takes the place from a run that only waits for an event or an update, until it has work again.
	FreeWhileWaiting bool `json:"freeWhileWaiting,omitempty" msgpack:",omitempty"`
}

// Frees reports whether FreeWhileWaiting is set. l may be nil.
func (l *QueueLimits) Frees() bool { return l != nil && l.FreeWhileWaiting }

// MayRefuse reports whether a queue with these limits refuses some starts.
func (l QueueLimits) MayRefuse() bool { return l.WhenFull == FullRefuses || l.MaxWaiting > 0 }

// CountsAway reports whether a run that has given its place up still counts for its key. l may be nil.
func (l *QueueLimits) CountsAway() bool { return l != nil && l.WhenFull == FullCancelsWithoutPlace }

// Validate reports what is wrong with the limits.
func (l QueueLimits) Validate() error {
	switch {
	case l.PerKey < 0 || l.InAll < 0 || l.MaxWaiting < 0:
		return errors.New("a limit of the queue is negative")
	case int(l.WhenFull) >= len(whenFullNames):
		return fmt.Errorf("%v is unknown", l.WhenFull)
	case l.WhenFull != FullWaits && l.PerKey == 0:
		return fmt.Errorf("the queue is to %v when a key is full, but has no limit for each key", l.WhenFull)
	}
	return nil
}

func (l *QueueLimits) fields(c *pack.Codec) {
	c.Array(pack.Count(4, l.FreeWhileWaiting), 4, 5)
	pack.Number(c, &l.PerKey)
	pack.Number(c, &l.InAll)
	pack.Number(c, &l.MaxWaiting)
	pack.Number(c, &l.WhenFull)
	c.Bool(&l.FreeWhileWaiting)
}

// QueueEntry says in which queue a run takes a place.
type QueueEntry struct {
	Queue string `json:"queue"`
	Key   string `json:"key,omitempty"`
	// Limits are those that the starting code declares. Nil: it knows only the name of the queue.
	Limits *QueueLimits `json:"limits,omitempty"`
	// Priority orders the runs that wait: a higher one goes first. It is from -100 to 100.
	Priority int `json:"priority,omitempty" msgpack:",omitempty"`
	// Declared is set in the start of a client that has the queue from the orchestrator's declaration. It is not stored.
	Declared bool `json:"-" msgpack:",omitempty"`
}

// The bounds of the priority of a run.
const (
	MinQueuePriority = -100
	MaxQueuePriority = 100
)

// PriorityLevel is the format level from which runs have priorities, and queues have FreeWhileWaiting.
const PriorityLevel = 8

// NeedsPriorityLevel reports whether the entry has something that nodes below [PriorityLevel] cannot read. e may be nil.
func (e *QueueEntry) NeedsPriorityLevel() bool {
	return e != nil && (e.Priority != 0 || e.Limits.Frees())
}

// SetPriority gives the entry of a start a priority, or reports why it cannot have it. e is nil for a start without a queue.
func (e *QueueEntry) SetPriority(priority int) error {
	switch {
	case priority == 0:
		return nil
	case e == nil:
		return errors.New("a priority orders the runs of a queue, and the start names no queue")
	}
	e.Priority = priority
	return ValidateQueuePriority(priority)
}

// WithoutLimits returns a copy that declares nothing.
func (e *QueueEntry) WithoutLimits() *QueueEntry {
	bare := *e
	bare.Limits = nil
	return &bare
}

// The tags that start a run in a queue, for callers that have no other way to say it.
const (
	QueueTag         = "reprise.queue"
	QueueKeyTag      = "reprise.queue-key"
	QueuePriorityTag = "reprise.queue-priority"
)

// QueueOfTags returns the queue that the tags of a start name, or nil. If the tags are not valid, neither is the entry.
func QueueOfTags(tags map[string]string) *QueueEntry {
	name, named := tags[QueueTag]
	key, keyed := tags[QueueKeyTag]
	priority, ranked := tags[QueuePriorityTag]
	if !named && !keyed && !ranked {
		return nil
	}
	e := &QueueEntry{Queue: name, Key: key}
	if n, err := strconv.ParseInt(priority, 10, 32); err == nil {
		e.Priority = int(n)
	} else if ranked {
		e.Priority = MaxQueuePriority + 1
	}
	return e
}

// Validate reports what is wrong with the entry. Nil is valid.
func (e *QueueEntry) Validate() error {
	if e == nil {
		return nil
	}
	if err := errors.Join(ValidateQueueName(e.Queue), ValidateKey(e.Key), ValidateQueuePriority(e.Priority)); err != nil || e.Limits == nil {
		return err
	}
	return e.Limits.Validate()
}

func (e *QueueEntry) fields(c *pack.Codec) {
	c.Array(pack.Count(3, e.Priority != 0), 3, 4)
	pack.Text(c, &e.Queue)
	pack.Text(c, &e.Key)
	pointer(c, &e.Limits)
	pack.Number(c, &e.Priority)
}

func (e *QueueEntry) describe(l *line) {
	if e.LacksKey() {
		l.quoted("queue", e.Queue).word("key-unknown")
	} else if e != nil {
		l.quoted("queue", e.Queue).quoted("key", e.Key)
	}
	if e != nil && e.Priority != 0 {
		l.word(fmt.Sprint("priority=", e.Priority))
	}
}

// ValidateQueuePriority reports why a number cannot be the priority of a run.
func ValidateQueuePriority(priority int) error {
	if priority < MinQueuePriority || priority > MaxQueuePriority {
		return fmt.Errorf("the priority of a run must be a whole number from %d to %d", MinQueuePriority, MaxQueuePriority)
	}
	return nil
}

// MaxQueueNameBytes bounds the names of queues and of limiters.
const MaxQueueNameBytes = 128

// ValidateQueueName reports why a text cannot name a queue.
func ValidateQueueName(name string) error { return validatePlainName("queue", name) }

func validatePlainName(what, name string) error {
	if err := validateNameOf(what, name, MaxQueueNameBytes); err != nil {
		return err
	}
	return ValidateName(name)
}

// ValidateKey reports why a text cannot be a key of a queue or of a limiter. The empty text is a key like any other.
func ValidateKey(key string) error {
	if len(key) > MaxFairnessKeyBytes || !utf8.ValidString(key) || strings.ContainsFunc(key, unicode.IsControl) {
		return fmt.Errorf("key %.32q of %d bytes: UTF-8 of at most %d bytes, without control characters, is allowed", key, len(key), MaxFairnessKeyBytes)
	}
	return nil
}

// QueueOwner returns the ID whose slot has the rows of a queue. No instance is stored under it.
func QueueOwner(queue string) InstanceID { return InstanceID("queue:" + queue) }
